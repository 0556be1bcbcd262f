import { PostgresTestOutbox, readerOf, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { CliShop } from '../shared/cli-shop.js';

test('strandline prune tells how much would go, deletes what all have settled, and names who has not', async () => {
  await using outbox = await PostgresTestOutbox.create();
  await outbox.db.pool.query(`grant delete on outbox to ${readerOf(outbox.db.name)}`);
  await using shop = new CliShop(outbox, 'history: { payloads: true }, handle() {}');
  const { folder } = shop;
  const asks = async (
    ...args: string[]
  ): Promise<{ code: number | null; stdout: string; stderr: string }> => {
    const command = folder.start(['prune', ...args]);
    return { code: await command.exitCode(), stdout: command.stdout, stderr: command.stderr };
  };
  const withoutKeep = await asks('--once');
  expect(withoutKeep.code).toBe(1);
  expect(withoutKeep.stderr).toContain('PIPELINE_CONFIG');

  const run = await shop.start();
  const [first] = await shop.insert('ab');
  const dry = await asks('--dry-run', '--keep', '0ms', '--json');
  expect(dry.code, dry.stderr).toBe(0);
  expect(JSON.parse(dry.stdout)).toMatchObject({ pipeline: 'orders', outcome: 'done', survey: { rows: 2 } });
  expect(await outbox.has(first ?? '')).toBe(true);
  const once = await asks('--once', '--keep', '0ms');
  expect(once.code, once.stderr).toBe(0);
  expect(once.stdout).toMatch(/^orders: \S+\.public\.outbox: 2 rows deleted, 0 partitions dropped\n/);
  await waitUntil('they are gone', async () => (await outbox.idsAbove('0')).length === 0);
  run.child.kill('SIGTERM');
  expect(await run.exitCode()).toBe(0);
});

test('a row that remains is a problem in strandline status, and makes strandline prune exit with 1', async () => {
  await using outbox = await PostgresTestOutbox.create();
  await outbox.db.pool.query(`grant delete on outbox to ${readerOf(outbox.db.name)}`);
  await using shop = new CliShop(
    outbox,
    "history: { payloads: true }, prune: { keep: 0, every: '1h' }, handle() {}",
  );
  const { folder } = shop;
  await shop.start();
  await shop.stop();
  const [kept] = await outbox.insert([{ key: 'kept' }, { key: 'b' }]);
  await outbox.db.pool.query(`create table disputes (id bigint references outbox);
    insert into disputes select min(id) from outbox`);
  await folder.start(['run']).says('"msg":"ready: running orders"');
  await waitUntil('status has the problem', async () => {
    const status = folder.start(['status', '--json']);
    return (await status.exitCode()) === 1 && status.stdout.includes('PRUNING_BLOCKED');
  });
  const once = folder.start(['prune', '--once']);
  expect(await once.exitCode(), once.stderr).toBe(1);
  expect(once.stdout).toMatch(/1 old row remains: .*disputes/);
  expect(await outbox.idsAbove('0')).toEqual([kept]);
});
