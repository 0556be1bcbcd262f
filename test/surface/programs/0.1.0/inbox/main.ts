import { setTimeout as delay } from 'node:timers/promises';
import { createOutbox, insertEvent, pgExecutor } from '@strandline/outbox';
import pg from 'pg';
import { definePipeline, env, inbox, memoryOffsets, postgres } from 'strandline';
import type { Handler, OffsetStore, PipelineOptions } from 'strandline';
import { prometheusMetrics } from 'strandline/metrics';

const url = env('POSTGRES_URL');
const pool = new pg.Pool({ connectionString: url });
const client = await pool.connect();
await createOutbox(pgExecutor(client));
await client.query('create table effects (n serial, key text, version int)');

async function publish(event: Parameters<typeof insertEvent>[1]): ReturnType<typeof insertEvent> {
  await client.query('begin');
  const id = await insertEvent(pgExecutor(client), event);
  await client.query('commit');
  return id;
}

// It has only the members that this release knows.
const inner = memoryOffsets();
let saved = false;
const offsets: OffsetStore = {
  name: 'observed',
  load: (name) => inner.load(name),
  claim: (name, seed) => inner.claim(name, seed),
  commit: (name, offset) => inner.commit(name, offset).finally(() => (saved = true)),
  replace: (name, read, by) => inner.replace(name, read, by),
  replaced: (name) => inner.replaced(name),
  list: () => inner.list(),
  bookmarks: inner.bookmarks,
  instances: inner.instances,
  controls: inner.controls,
  close: () => inner.close(),
};

const failingOnceAfter =
  (handle: Handler): Handler =>
  async (event, ctx) => {
    await handle(event, ctx);
    if (ctx.attempt === 1) throw new TypeError('fetch failed');
  };

interface OwnOptions extends PipelineOptions {}
const options: OwnOptions = {
  name: env('PIPELINE'),
  source: postgres({
    url,
    start: 'now',
    outbox: { table: 'strandline_outbox', id: 'id', key: 'key', type: 'type', payload: 'payload' },
  }),
  offsets,
  retry: { initialDelay: 1 },
  handle: failingOnceAfter(
    inbox(pool, (tx, event) =>
      tx.query('insert into effects (key, version) values ($1, $2)', [
        event.key,
        (event.payload as { version: number }).version,
      ]),
    ),
  ),
};
const pipeline: ReturnType<typeof definePipeline> = definePipeline(options);
const metrics = prometheusMetrics({ pipelines: [pipeline] });
await pipeline.start();
for (const [at, key] of ['a', 'a', 'b'].entries())
  await publish({ key, type: 'Paid', payload: { version: at + 1 } });
while (pipeline.totals().settled < 3) await delay(10);
const measured = (await metrics.render()).body.includes('strandline_handler_duration_seconds_count');
await pipeline.stop();

const { rows } = await client.query(
  "select key, string_agg(version::text, ',' order by n) as versions from effects group by key order by key",
);
for (const { key, versions } of rows) console.log(key, versions);
console.log(`settled ${pipeline.totals().settled}, saved ${saved}, measured ${measured}`);
client.release();
await pool.end();
