import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { deadLetters, definePipeline, env, fileOffsets, postgres } from 'strandline';

const url = env('POSTGRES_URL');
const pool = new pg.Pool({ connectionString: url });
await pool.query('create table outbox (id serial primary key, key text not null)');

const tenant = new AsyncLocalStorage();
const define = () =>
  definePipeline({
    name: env('PIPELINE'),
    source: postgres({ url, start: 'now', outbox: { table: 'outbox', id: 'id', key: 'key' } }),
    offsets: fileOffsets({ directory: 'offsets' }),
    deadLetters: deadLetters({ postgres: { url } }),
    history: {},
    onReplayStart: ({ key }) => console.log(`cleared ${key} for ${tenant.getStore()}`),
    handle: ({ key }) => console.log(`handled ${key} for ${tenant.getStore()}`),
  });

const started = define();
await tenant.run('starter', () => started.start());
await pool.query("insert into outbox (key) values ('a')");
await pool.end();
while (started.totals().succeeded === 0) await delay(10);

for (const pipeline of [started, define()]) {
  const rebuild = await tenant.run('caller', () => pipeline.rebuild({ key: 'a' }));
  await rebuild.finished;
  await pipeline.stop();
}
