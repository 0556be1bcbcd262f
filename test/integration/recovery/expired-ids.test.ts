import { databaseKinds, type DatabaseKind } from '@strandline/test-kit';
import * as strandline from 'strandline';
import { describe, expect, test } from 'vitest';
import { PIPELINE } from '../../upgrade/fixtures.js';
import { ageHistory, deliver, skip, untilExpired } from '../../upgrade/generate/stage.js';
import { insertOf, OUTBOX_DDL, RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { ownDatabases } from '../shared/own-databases.js';

// The payload of a row follows from its id, so only key and type tell two rows with one id apart.

type Options = Partial<strandline.PipelineOptions>;

const database = ownDatabases();

async function emptyOutbox(kind: DatabaseKind): Promise<RecoveryPipeline> {
  const db = await database(kind);
  await db.run(OUTBOX_DDL);
  return new RecoveryPipeline(db);
}

async function expireAll(shop: RecoveryPipeline, options: Options = {}): Promise<void> {
  await ageHistory(shop);
  await using pipeline = shop.define(options);
  await pipeline.start();
  await untilExpired(shop);
  shop.live.length = 0;
}

/** Rows 1, 2 and 3 have the keys a, b and c. */
async function withExpiredRows(kind: DatabaseKind): Promise<RecoveryPipeline> {
  const shop = await emptyOutbox(kind);
  await deliver(shop, { 1: 'a', 2: 'b', 3: 'c' });
  await expireAll(shop);
  return shop;
}

async function missingIds(shop: RecoveryPipeline, options: Options = {}): Promise<string[]> {
  await using pipeline = shop.define(options);
  return (await pipeline.verify()).missingRows.map(({ id }) => id);
}

async function repair(shop: RecoveryPipeline): Promise<void> {
  await using pipeline = shop.define();
  expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ state: 'completed' });
}

describe.each(databaseKinds)('on %s, rows that have taken expired ids', (kind) => {
  test('stop an automatic repair, and a confirmed one delivers and records them', async () => {
    const shop = await withExpiredRows(kind);
    await shop.db.run('truncate table outbox');
    await shop.insert({ 1: 'b', 2: 'v', 3: 'c', 4: 'b' });
    await shop.db.run("update outbox set type = 'other' where id = 3");
    await shop.db.loseLog();
    await using pipeline = shop.define({ onGap: 'repair' });
    expect(await pipeline.waitFor({ id: 1, key: 'b', timeout: 0 })).toEqual({ state: 'timeout' });
    await expect(pipeline.start()).rejects.toThrow('The automatic repair was refused');
    expect(await missingIds(shop)).toEqual(['1', '2', '3', '4']);
    await repair(shop);
    expect(shop.live.toSorted()).toEqual(['1', '2', '3', '4']);
    expect(shop.idsOf('b')).toEqual(['2', '1', '4']);
    expect((await shop.entries()).map(({ key }) => key)).toEqual(['b', 'v', 'c', 'b']);
  });

  test('are not pruned before their repair', async () => {
    const shop = await withExpiredRows(kind);
    await shop.db.run('delete from outbox where id = 1');
    await skip(shop, { 1: 'b' });
    await using pipeline = shop.define();
    await pipeline.start();
    const { figures } = await pipeline.prune({ keep: 0, patience: 30_000 });
    expect(figures).toMatchObject({ rowsDeleted: 2, heldBack: [{ who: `the history of ${PIPELINE}` }] });
    expect(await missingIds(shop)).toEqual(['1']);
  });
});

test('a key whose row was replaced is not rebuilt, also after the new row has expired', async () => {
  const shop = await withExpiredRows('postgres');
  await shop.db.run('delete from outbox where id = 1');
  await skip(shop, { 1: 'v' });
  await repair(shop);
  for (const isExpired of [false, true]) {
    if (isExpired) await expireAll(shop);
    await using pipeline = shop.rebuildable();
    const summary = await (await pipeline.rebuild({ key: 'a' })).finished;
    expect(summary).toMatchObject({ complete: false, incompleteKeys: [{ key: 'a' }] });
  }
  expect(shop.cleared).toEqual([]);
});

test('a change of the mapping excuses only the rows that were recorded before it', async () => {
  const shop = await withExpiredRows('postgres');
  const outbox = { table: 'outbox', id: 'id', key: 'type', type: 'k', payload: 'payload' };
  const swapped = { source: strandline.postgres({ url: shop.db.url, outbox }) };
  await deliver(shop, { 4: 'a', 5: 'a', 6: 'a' }, swapped);
  await expireAll(shop, swapped);
  await shop.db.loseLog();
  expect(await missingIds(shop, swapped)).toEqual([]);
  await shop.db.run("update outbox set k = 'v' where id = 5; update outbox set type = 'other' where id = 6");
  expect(await missingIds(shop, swapped)).toEqual(['5', '6']);
});

test('a row of another key with an id from before the history is missing', async () => {
  const shop = await emptyOutbox('postgres');
  await shop.insert({ 1: 'a' });
  await deliver(shop, { 2: 'a' });
  await shop.db.run('delete from outbox where id = 1');
  await skip(shop, { 1: 'v' });
  await using pipeline = shop.define();
  expect(await pipeline.verify()).toMatchObject({
    changed: 1,
    doubts: [{ code: 'reused-ids' }, { code: 'unrecorded' }],
  });
});

test('a row with an expired id that a new server omits stops the start', async () => {
  const shop = await withExpiredRows('mariadb');
  for (const statement of ['delete from outbox where id = 3', insertOf('3', 'b')])
    await shop.db.run(`set statement sql_log_bin = 0 for ${statement}`);
  await shop.db.run('set global server_id = 4242');
  await using pipeline = shop.define();
  await expect(pipeline.start()).rejects.toThrow('row 3 differs from its record');
  expect(await missingIds(shop)).toEqual(['3']);
});
