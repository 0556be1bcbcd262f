<?php

require 'Illuminate/Database/autoload.php';
require 'Ramsey/Uuid/autoload.php';

use Illuminate\Database\Capsule\Manager;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Support\Facades\DB;

class Order extends Model
{
    public $timestamps = false;
    protected $fillable = ['paid'];
    protected $casts = ['paid' => 'boolean'];
}

function newId(): string
{
    return Ramsey\Uuid\Uuid::uuid7()->toString();
}

[, $kind, $host, $port, $database, $username, $password] = $argv;
[$driver, $charset] = $kind === 'postgres' ? ['pgsql', 'utf8'] : ['mysql', 'utf8mb4'];
$manager = new Manager();
$manager->addConnection(compact('driver', 'host', 'port', 'database', 'username', 'password', 'charset'));
$manager->bootEloquent();
DB::swap($manager->getDatabaseManager());
$orderId = 42;

while (($line = fgets(STDIN)) !== false) {
    [$payload, $headers] = array_map(fn ($json) => json_decode($json, true), explode("\t", $line));
    // SNIPPET
    echo "committed\n";
}
