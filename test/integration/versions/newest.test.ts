// The newest platforms, with their stock settings. CONTRIBUTING.md says how to run every other suite on them.
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { startPostgres, startRedis } from '@strandline/servers';
import { STOCK, waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import { redisOffsets } from 'strandline';
import { describe, expect, test } from 'vitest';
import { TestReceiver } from '../../../packages/handlers/test/webhook/test-receiver.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const BIN = path.resolve(import.meta.dirname, '../../../packages/strandline/bin/strandline.js');

describe.each(['redis:8', 'valkey:9'])('%s', (version) => {
  test('Postgres 19 needs no restart, and delivers across a crash and a dropped slot', async () => {
    await using server = await startPostgres({ version: '19', settings: { ...STOCK, wal_level: 'replica' } });
    await using redis = await startRedis({ version });
    await using receiver = await TestReceiver.listen();
    await using folder = new CommandFolder();
    const url = await server.createDatabase('shop');
    const sql = async (text: string): Promise<unknown[]> => {
      const client = new pg.Client(url);
      await client.connect();
      await using _ = { [Symbol.asyncDispose]: () => client.end() };
      return (await client.query<object>(text)).rows;
    };
    writeFileSync(folder.file(CONFIG), '');
    const flags = ['--url', url, '--redis', redis.url, '--webhook', receiver.url('/'), '--out', CONFIG];
    const init = await folder.ask(['init', ...flags, '--force', '--create-table', '--apply']);
    expect(init.stdout, init.stderr).toContain('The setup is finished.');
    const env = parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8')) as Record<string, string>;
    const options = { env, program: [process.execPath, BIN] as const };
    const insert = (step: number): Promise<unknown> =>
      sql(`insert into strandline_outbox (key, type, payload) values ('a', 'ok', '"step ${String(step)}"')`);
    const steps = (): string[] => [
      ...new Set(receiver.received.map(({ body }) => /step (\d)/.exec(body)?.[1] ?? '')),
    ];
    const arrives = (step: number): Promise<unknown> =>
      waitUntil(`step ${String(step)} arrives`, () => steps().includes(String(step)), { deadlineMs: 60_000 });

    const first = folder.start(['run'], options);
    await first.says('ready: running');
    await insert(1);
    await arrives(1);
    await server.kill();
    await server.start();
    await insert(2);
    await arrives(2);
    // The crash has restarted the SQL store too, which refuses to save progress until the process has claimed it again.
    const [{ lsn }] = (await sql('select pg_current_wal_lsn() as lsn')) as [{ lsn: string }];
    await waitUntil(
      'step 2 is saved',
      async () =>
        (await sql(`select from pg_replication_slots where confirmed_flush_lsn >= '${lsn}'`)).length > 0,
      { deadlineMs: 60_000 },
    );
    first.child.kill('SIGTERM');
    expect(await first.exitCode(), first.stderr).toBe(0);

    // Without a slot, the server goes back to a log that has no rows to decode.
    await waitUntil('the slot is dropped and the level has fallen', async () => {
      await sql('select pg_drop_replication_slot(slot_name) from pg_replication_slots where not active');
      return (await sql("select where current_setting('effective_wal_level') = 'replica'")).length > 0;
    });
    await insert(3);
    await folder.start(['run'], options).says('ready: running');
    await insert(4);
    await arrives(4);
    expect(steps()).toEqual(['1', '2', '3', '4']);
  });

  test('doctor recognizes the node of a cluster', async () => {
    await using server = await startRedis({ version, args: ['--cluster-enabled', 'yes'] });
    await using store = redisOffsets({ url: server.url });
    expect(await store.diagnose?.()).toContainEqual(
      expect.objectContaining({ check: 'redis-cluster', result: 'fail' }),
    );
  });
});
