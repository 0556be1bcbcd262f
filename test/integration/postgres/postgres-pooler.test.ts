import type { Offset, OutboxEvent } from '@strandline/core';
import { problemsOf } from '@strandline/pipeline';
import { PostgresDatabase } from '@strandline/postgres/setup';
import { startPgBouncer, startPostgres } from '@strandline/servers';
import { TestLog, waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, postgres, type Pipeline } from 'strandline';
import { expect, test } from 'vitest';
import { examine } from '../../../packages/cli/src/inspect/examine.js';
import { InitFolder } from '../shared/init-folder.js';
import { connect, run } from '../shared/postgres-deployment.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'k' };
const insert = (id: number): string =>
  `insert into "App".outbox values (${String(id)}, '\\x01', now() - interval '1 day')`;

/** What each of the pool's server connections has kept. All are taken at once, so that each is seen. */
async function leftInPool(direct: string, pooled: string): Promise<unknown[]> {
  const others = "select from pg_stat_activity where datname = 'shop' and pid <> pg_backend_pid()";
  const clients = await Promise.all((await run(direct, others)).map(() => connect(pooled)));
  const left: unknown[] = await run(direct, "select objid from pg_locks where locktype = 'advisory'");
  left.push(...(await run(direct, 'select slot_name from pg_replication_slots where temporary')));
  for (const client of clients) {
    await client.query('begin');
    const { rows } = await client.query<object>(
      `select name from pg_settings where source = 'session' and setting <> reset_val and name <> 'application_name'
       union all select name from pg_prepared_statements`,
    );
    left.push(...rows);
  }
  await Promise.all(clients.map((client) => client.end()));
  return left;
}

test.each(['transaction', 'session'] as const)(
  'a pipeline behind a PgBouncer in %s mode delivers, names it, and leaves nothing in its pool',
  async (poolMode) => {
    await using server = await startPostgres({ exclusive: true });
    const direct = await server.createDatabase('shop');
    await run(
      direct,
      'create schema "App"; create table "App".outbox (id int primary key, k bytea, created_at timestamptz, payload json)',
      // The snapshot and the stream would give one key two texts, unless the session's settings apply.
      "alter database shop set bytea_output = 'escape'",
      insert(1),
    );
    await using folder = new InitFolder();
    const flags = '--name orders --table App.outbox --key k --prune 1h --apply'.split(' ');
    const init = await folder.runInit('--url', direct, ...flags);
    expect(init.code, init.stdout + init.stderr).toBe(0);
    const upstream = { ...server, url: folder.url };
    await using bouncer = await startPgBouncer({ upstream, poolMode, withReplication: true });
    const pooled = Object.assign(new URL(bouncer.url), { pathname: 'shop' }).href;
    const url = `${pooled}?schema=App`;
    const [events, storage, log] = [[] as OutboxEvent[], new Map<string, Offset>(), new TestLog()];
    const define = (): Pipeline =>
      definePipeline({
        name: 'orders',
        log,
        source: postgres({ url, outbox: OUTBOX, start: 'snapshot' }),
        offsets: memoryOffsets({ storage }),
        deadLetters: deadLetters({ postgres: { url: pooled } }),
        history: { payloads: true },
        prune: { keep: '1h', createdAt: 'created_at', every: '1s' },
        handle: (event) => events.push(event),
      });

    {
      await using pipeline = define();
      await pipeline.start();
      await run(direct, insert(2));
      await waitUntil('both rows are handled', () => events.length === 2);
      expect(events.map(({ id, key }) => [id, key])).toEqual([
        ['1', events[1]?.key],
        ['2', events[0]?.key],
      ]);
      // The check of a changed publication decodes temporary slots.
      await run(
        direct,
        'alter publication strandline_orders set (publish_via_partition_root = false)',
        insert(3),
      );
      await waitUntil('the third is handled', () => events.length === 3);
      await waitUntil(
        'a row is pruned',
        async () => (await run(direct, 'select from "App".outbox')).length < 3,
      );
      expect(problemsOf({ ...pipeline.status(), details: pipeline.details() })).toMatchObject([
        {
          code: 'SOURCE_UNSAFE',
          severity: 'warning',
          action: expect.stringContaining('PgBouncer') as string,
        },
      ]);
      await using observer = define();
      expect((await observer.verify()).missing).toBe(0);
      const { findings } = await examine(observer);
      expect(
        findings.filter(({ check, result }) => result === 'fail' || check === 'postgres-pooler'),
      ).toMatchObject([{ check: 'postgres-pooler', result: 'warn' }]);
    }
    const setup = new PostgresDatabase({ protocol: 'postgres', url, user: 'postgres', target: 'test' });
    expect((await setup.survey([])).notes.join()).toContain('pooler');

    const lock = async (signal: AbortSignal): Promise<{ release(): Promise<void> } | undefined> =>
      (await postgres({ url, outbox: OUTBOX }).recovery?.({ pipeline: 'orders', signal, log }))?.lock?.();
    const first = await lock(new AbortController().signal);
    await expect(lock(AbortSignal.timeout(1_000))).rejects.toMatchObject({ name: 'TimeoutError' });
    await first?.release();
    await (await lock(new AbortController().signal))?.release();

    const senders = "select from pg_stat_activity where backend_type = 'walsender'";
    await waitUntil('its own sessions have ended', async () => (await run(direct, senders)).length === 0);
    expect(await leftInPool(direct, pooled)).toEqual([]);
  },
  90_000,
);

test('a login that PgBouncer refuses is not called an outage', async () => {
  await using server = await startPostgres({ exclusive: true });
  await using bouncer = await startPgBouncer({ upstream: server, withReplication: true });
  const url = Object.assign(new URL(bouncer.url), { password: 'wrong' }).href;
  const offsets = memoryOffsets();
  const pipeline = definePipeline({
    name: 'orders',
    log: new TestLog(),
    source: postgres({ url, outbox: OUTBOX }),
    offsets,
    handle: () => undefined,
  });
  await expect(pipeline.start()).rejects.toMatchObject({ code: 'PG_AUTHENTICATION' });
  const store = deadLetters({ postgres: { url } });
  await expect(store.migrate?.({ apply: false })).rejects.toMatchObject({ code: 'LETTERS_CONFIG' });
  await store.close();
});
