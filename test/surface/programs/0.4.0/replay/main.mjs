import { setTimeout as delay } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { deadLetters, definePipeline, env, fileOffsets, mysql, PermanentError } from 'strandline';

const url = env('MYSQL_URL');
const db = await createConnection(url);
await db.query('create table outbox (id serial primary key, k text not null, type text, payload json)');
const insert = (type) => db.query("insert into outbox (k, type, payload) values ('a', ?, '{}')", [type]);
await insert('Poison');
await db.query(`update outbox set payload = '{"tries": 1}'`);

const outbox = {
  table: 'outbox',
  id: 'id',
  key: 'k',
  type: 'type',
  payload: 'payload',
  snapshotOrder: ['id'],
};
const define = () =>
  definePipeline({
    name: env('PIPELINE'),
    source: mysql({ url, outbox, firstStart: 'snapshot' }),
    offsets: fileOffsets({ directory: 'offsets' }),
    deadLetters: deadLetters({ mysql: { url } }),
    onFailure: 'skip',
    handle({ type }) {
      if (type === 'Poison') throw new PermanentError('cannot be handled');
    },
  });

const live = define();
await live.start();
while (live.totals().settled === 0) await delay(10);
await insert('Paid');
while (live.totals().succeeded === 0) await delay(10);
await Promise.all([live.stop(), db.end()]);

const stopped = define();
const replay = await stopped.replay({ from: 'earliest' });
console.log((await replay.finished).state);
await stopped.stop();
