import type { HistorySpan, Source } from '@strandline/core';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { memoryOffsets } from 'strandline';
import { expect, test } from 'vitest';
import type { SessionContext } from '../../../packages/delivery/src/engine/session-context.js';
import { completeHistory, completeSource } from '../../../packages/delivery/src/support/complete-ports.js';
import { Expiry } from '../../../packages/recovery/src/history/expiry.js';
import { checksumOf } from '../../../packages/recovery/src/history/entries.js';
import { OwnedHistory } from '../../../packages/recovery/src/history/owned-history.js';
import { HistoryStage } from '../shared/history-stage.js';

test.each(databaseKinds)(
  'a span that continues after a repair forgets its expired start on %s',
  async (kind) => {
    await using stage = await HistoryStage.create(kind);
    const database = stage.store();
    // The stage stops this pipeline, which closes the store.
    stage.define({ deadLetters: database });
    const store = completeHistory(database.history?.('required') ?? expect.fail('The store has no history.'));
    const fence = { pipeline: 'shop', epoch: 1 };
    const history = { retention: 4, payloads: false };
    const state = await store.claim(fence, history);
    if (state === 'fenced') expect.fail('The claim was fenced.');
    const stream = { identity: {}, compare: (a: string, b: string) => Number(a) - Number(b) };
    const owned = new OwnedHistory({ store, fence, state }, [], stream);
    const record = (span: HistorySpan, id: string): Promise<HistorySpan> => {
      const transaction = { id, ordinal: 1, commitTime: '2026-01-31T12:00:00.000000Z' };
      const entry = { id, key: 'a', position: id, table: 'outbox', transaction, checksum: 0, content: null };
      return owned.extend(span, [entry], id);
    };
    const span = await record(owned.newSpan('0'), '1');
    await owned.save([owned.newSpan('snapshot:["repair"]')]);

    const source = completeSource({} as Source);
    const config = { name: 'shop', history: { ...history, store }, offsets: memoryOffsets(), source };
    const context = { config, stream, log: stage.log };
    const stopping = new AbortController();
    const expiring = new Expiry(context as unknown as SessionContext, owned, stopping.signal).run();
    await waitUntil('the entry has expired', async () => (await store.newest('shop', 'a', 1)).length === 0);
    stopping.abort();
    await expiring;
    await record(span, '2');

    expect((await store.state('shop'))?.spans[0]).toMatchObject({ id: 1, after: '1', through: '2' });
  },
);

test.each(databaseKinds)('expiry keeps checksums, and notes the first deleted row on %s', async (kind) => {
  await using stage = await HistoryStage.create(kind);
  const database = stage.store();
  await stage.start({ deadLetters: database, history: { retention: 1_000 } });
  const store = database.history?.('required') ?? expect.fail('The store has no history.');
  const deletedAt = async (): Promise<string | undefined> =>
    (await database.idLists?.().notes(stage.name))?.get('deleted');
  const remembered = async (): Promise<unknown[]> => {
    const found: unknown[] = [];
    for await (const page of store.rememberedChecksums(stage.name)) found.push(...page);
    return found;
  };
  await stage.untilHandled(await stage.insert('a'));
  await waitUntil('the entry has expired', async () => (await remembered()).length === 1);
  expect(await remembered()).toMatchObject(
    stage.handled.map((event) => ({ id: event.id, checksum: checksumOf(event) })),
  );
  expect(await deletedAt()).toBeUndefined();

  await stage.sql('delete from outbox');
  await waitUntil('the id is forgotten', async () => (await remembered()).length === 0);
  expect(await deletedAt()).toMatch(/^\d{4}-/);
});
