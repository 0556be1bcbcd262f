import { execFileSync } from 'node:child_process';
import mysql from 'mysql2/promise';

const strandline = (...args) => execFileSync('strandline', args, { encoding: 'utf8' });
const admin = await mysql.createConnection(process.env.MYSQL_URL);
await admin.query('create database shop_staging');

// Both environments share the server, the config and the directory of offsets.
for (const database of ['shop', 'shop_staging']) {
  await admin.query(`create table ${database}.outbox (id serial primary key, order_id text, type text)`);
  const [url, file] = [new URL(database, process.env.MYSQL_URL).href, `.env.${database}`];
  strandline('setup', '--url', url, '--variables', file);
  await admin.query(`insert into ${database}.outbox (order_id, type) values (?, 'Placed'), (?, 'Paid')`, [
    database,
    database,
  ]);
  console.log(
    strandline('run', '--dotenv', file)
      .match(/^handled .*/gm)
      .join('\n'),
  );
  const { verdict, delivered } = JSON.parse(strandline('verify', '--json', '--dotenv', file));
  console.log(verdict, delivered);
}
await admin.end();
