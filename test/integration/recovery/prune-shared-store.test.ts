import { runSql, slotWithDefaults, sourceKinds, storedName, waitUntil } from '@strandline/test-kit';
import { fileOffsets, type PruneReport } from 'strandline';
import { describe, expect, test } from 'vitest';
import { OUTBOX_COLUMNS, Services, type Service } from '../shared/init-services.js';

/** A service that may prune, and whose own history needs no rows. */
async function pruning(shop: Services, tables?: string[]): Promise<Service> {
  const service = await shop.add(tables && { tables });
  service.edit('payloads: false', 'payloads: true');
  await shop.db.run(`grant delete on outbox to ${service.role}`);
  if (shop.kind === 'postgres') await shop.db.run(`grant pg_read_all_stats to ${service.role}`);
  await service.start();
  return service;
}

/** Prunes once. With `briefly`, it does not wait for a pipeline that holds rows back. */
async function prune(service: Service, wait: 'settled' | 'briefly'): Promise<PruneReport['figures']> {
  await using pipeline = await service.define();
  return (await pipeline.prune({ keep: 0, patience: wait === 'settled' ? 30_000 : 0 })).figures;
}

/** Leaves nothing on the server that knows of the stopped pipeline. */
async function dropSlot(shop: Services, service: Service): Promise<void> {
  if (shop.kind !== 'postgres') return;
  const drop = `select pg_drop_replication_slot(slot_name) from pg_replication_slots
    where slot_name in ('strandline_${service.name}', '${slotWithDefaults(service.name, shop.db.name)}')`;
  await waitUntil('the slot is dropped', () =>
    shop.db.run(drop).then(
      () => true,
      () => false,
    ),
  );
}

async function expectHeldBy(pruner: Service, { name }: Service, why: RegExp): Promise<void> {
  const { rowsDeleted, heldBack } = await prune(pruner, 'briefly');
  expect(heldBack.find(({ who }) => who === `pipeline ${name}`)?.why).toMatch(why);
  expect(rowsDeleted).toBe(0);
}

const ownersOf = (shop: Services): string => `${shop.store}.strandline_letter_owners`;

/** Leaves the store as version 0.2.0 does without a history. */
async function runAsOlderRelease(shop: Services, service: Service): Promise<void> {
  if (shop.kind === 'postgres') service.edit('postgres({', `$& slot: 'strandline_${service.name}',`);
  await (await service.start()).stop();
  await shop.db.run(
    `delete from ${shop.store}.strandline_history_owners where pipeline_name = '${service.name}'`,
  );
  await shop.db.run(`update ${ownersOf(shop)} set watermark = '0' where pipeline_name = '${service.name}'`);
  // Its set-up did not ask pruners to wait.
  await shop.db.run(`delete from ${shop.store}.strandline_id_lists where list_name like 'awaited:%'`);
}

describe.each(sourceKinds)('pruning with a shared SQL store on %s', (kind) => {
  test('waits for a pipeline in another offset store, until it has caught up or is destroyed', async () => {
    await using shop = await Services.create(kind);
    const mails = await pruning(shop);
    const billing = await shop.add();
    billing.edit('payloads: false', 'payloads: true');
    await (await billing.start()).stop();
    await shop.insert([1, 2]);
    await mails.untilHandled(2);
    await expectHeldBy(mails, billing, /not reached.*checkpoint.*strandline destroy/);

    await billing.start();
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 2, heldBack: [] });

    await billing.stop();
    await dropSlot(shop, billing);
    await shop.insert([3]);
    await mails.untilHandled(3);
    await expectHeldBy(mails, billing, /not reached/);
    await (await billing.define()).destroy();
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 1, heldBack: [] });
  });
});

// The case above reads the store's checkpoints with each source. These differ only in what the store holds.
describe.each(sourceKinds)('pruning beside other pipelines on %s', (kind) => {
  test('waits for a pipeline without a checkpoint, and for none whose checkpoint or history shows another outbox', async () => {
    await using shop = await Services.create(kind);
    const mails = await pruning(shop);
    await shop.db.run(`create table other ${OUTBOX_COLUMNS}`);
    const stranger = await shop.add({ tables: ['other'] });
    await (await stranger.start()).stop();
    await shop.insert([1]);
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 1, heldBack: [] });

    const billing = await shop.add();
    await (await billing.start()).stop();
    for (const service of [billing, stranger]) {
      await dropSlot(shop, service);
      // As version 0.2.0 leaves it.
      await shop.db.run(
        `update ${ownersOf(shop)} set watermark = '0' where pipeline_name = '${service.name}'`,
      );
    }
    await shop.insert([2]);
    await mails.untilHandled(2);
    await expectHeldBy(mails, billing, /no checkpoint.*this release/);
    await (await billing.define()).destroy();
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 1, heldBack: [] });
  });

  test('without a checkpoint or a history, waits only for the pipeline whose key mapping names the outbox', async () => {
    await using shop = await Services.create(kind);
    const mails = await pruning(shop);
    await shop.db.run(`create table other ${OUTBOX_COLUMNS}`);
    const [billing, stranger] = [await shop.add(), await shop.add({ tables: ['other'] })];
    for (const service of [billing, stranger]) {
      await runAsOlderRelease(shop, service);
      await dropSlot(shop, service);
    }
    await shop.insert([1]);
    await mails.untilHandled(1);
    await expectHeldBy(mails, billing, /no checkpoint.*this release/);
    await (await billing.define()).destroy();
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 1, heldBack: [] });

    // As version 0.1.0 leaves it.
    await shop.db.run(`delete from ${shop.store}.strandline_key_mappings`);
    await shop.insert([2]);
    await mails.untilHandled(2);
    await expectHeldBy(mails, stranger, /no checkpoint/);
  });

  if (kind === 'postgres')
    test('waits for the slot of a pipeline that has recorded nothing but its name', async () => {
      await using shop = await Services.create(kind);
      const mails = await pruning(shop);
      const billing = await shop.add();
      await runAsOlderRelease(shop, billing);
      await shop.db.run(`delete from ${shop.store}.strandline_key_mappings`);
      await shop.insert([1]);
      await mails.untilHandled(1);
      const slot = `strandline_${billing.name}`;
      expect((await prune(mails, 'briefly')).heldBack).toContainEqual(
        expect.objectContaining({ who: `slot ${slot}` }),
      );
      const pruned = prune(mails, 'settled');
      const advance = `select pg_replication_slot_advance('${slot}', pg_current_wal_lsn())`;
      await waitUntil('the row is deleted', async () => {
        await shop.db.run(advance).catch(() => undefined);
        return (await runSql(shop.db.url, 'select 1 from outbox')).length === 0;
      });
      expect(await pruned).toMatchObject({ rowsDeleted: 1, heldBack: [] });
    });

  if (kind === 'postgres')
    test('waits for a pipeline of the same offset store whose offset is lost', async () => {
      await using shop = await Services.create(kind);
      const mails = await pruning(shop);
      const billing = await shop.add();
      billing.edit(billing.offsetsDirectory, mails.offsetsDirectory);
      await (await billing.start()).stop();
      await dropSlot(shop, billing);
      await using offsets = fileOffsets({ directory: mails.offsetsDirectory });
      await offsets.remove?.(await storedName(offsets, billing.name));
      await shop.insert([1]);
      await mails.untilHandled(1);
      await expectHeldBy(mails, billing, /checkpoint/);
    });
});

// history-prune.test.ts keeps the rows of a gap on each database.
test('pruning keeps the rows in a gap of a pipeline in another offset store', async () => {
  await using shop = await Services.create('postgres');
  const mails = await pruning(shop);
  const billing = await shop.add();
  billing.edit('payloads: false', 'payloads: true');
  await (await billing.start()).stop();
  await shop.insert([1]);
  await (await billing.define()).offset.set('now');
  await billing.start();
  await shop.insert([2]);
  await Promise.all([mails.untilHandled(2), billing.untilHandled(1)]);

  const { rowsDeleted, heldBack } = await prune(mails, 'settled');
  expect(rowsDeleted).toBe(1);
  expect(heldBack).toMatchObject([{ why: expect.stringContaining('never recorded') as string }]);
  await billing.stop();
  expect(await (await billing.define()).repair({ review: () => undefined })).toMatchObject({
    rows: 1,
    state: 'completed',
  });
});

test.each([
  ['postgres', 'outbox'],
  ['mysql', 'outboxes'],
] as const)(
  'on %s, pruning through `%s` keeps the rows for the history of a pipeline with the other option',
  async (kind, own) => {
    await using shop = await Services.create(kind);
    await shop.db.run(`create table other ${OUTBOX_COLUMNS}`);
    const [one, several] = [['outbox'], ['outbox', 'other']];
    const mails = await pruning(shop, own === 'outbox' ? one : several);
    await shop.db.run(`grant delete on other to ${mails.role}`);
    await shop.insert([1]);
    await (await shop.add({ tables: own === 'outbox' ? several : one })).start();
    await shop.insert([2]);
    expect(await prune(mails, 'settled')).toMatchObject({ rowsDeleted: 1, heldBack: [] });
  },
);

test('after a move to another Postgres cluster, pruning waits for a pipeline that has not followed', async () => {
  await using shop = await Services.create('postgres');
  const mails = await pruning(shop);
  const billing = await shop.add();
  await (await billing.start()).stop();
  await dropSlot(shop, billing);
  await shop.insert([1]);
  await mails.untilHandled(1);
  await mails.stop();
  // After a dump and restore, the history and the checkpoint in the store name another cluster.
  const moved = (column: string): string => `${column} = replace(${column}, '"system":"', '"system":"1')`;
  await shop.db.run(`update strandline.strandline_history_spans set ${moved('source_identity')};
    update ${ownersOf(shop)} set ${moved('watermark')} where pipeline_name = '${billing.name}'`);
  await mails.start();
  await expectHeldBy(mails, billing, /does not belong.*verify --repair/);
});
