<?php

require 'Ramsey/Uuid/autoload.php';

function newId(): string
{
    return Ramsey\Uuid\Uuid::uuid7()->toString();
}

[, $kind, $host, $port, $name, $user, $password] = $argv;
$driver = $kind === 'postgres' ? 'pgsql' : 'mysql';
$pdo = new PDO("$driver:host=$host;port=$port;dbname=$name", $user, $password);
$orderId = 42;

while (($line = fgets(STDIN)) !== false) {
    [$payload, $headers] = array_map(fn ($json) => json_decode($json, true), explode("\t", $line));
    // SNIPPET
    echo "committed\n";
}
