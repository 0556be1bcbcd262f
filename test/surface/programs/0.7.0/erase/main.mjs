import { execFileSync, spawnSync } from 'node:child_process';
import mysql from 'mysql2/promise';

const strandline = (...args) => execFileSync('strandline', args, { encoding: 'utf8' });
const admin = await mysql.createConnection(process.env.MYSQL_URL);
const insert = (...rows) => admin.query('insert into outbox (order_id, type) values ?', [rows]);
await admin.query('create table outbox (id serial primary key, order_id text, type text)');

await insert(['40', 'Placed']);
console.log('can start', JSON.parse(strandline('setup', '--json', '--url', process.env.MYSQL_URL)).canStart);
await insert(['42', 'Placed'], ['43', 'Shipped']);
// These commands find .env.strandline themselves.
console.log(
  strandline('run')
    .match(/^handled .*/gm)
    .join('\n'),
);

// The role may not delete rows, so the administrator does.
const erase = () =>
  spawnSync('strandline', ['erase', '--key', '42', '--yes', '--json', '--dotenv', '.env.strandline']);
const first = erase();
const { ids, remainingRows, statements } = JSON.parse(first.stdout);
console.log('exit', first.status, 'ids', ids.join(), 'remaining', remainingRows);
for (const statement of statements) await admin.query(statement);
console.log('exit', erase().status);

const [rows] = await admin.query('select order_id from outbox order by id');
console.log(rows.map((row) => row.order_id).join(), JSON.parse(strandline('verify', '--json')).verdict);
await admin.end();
