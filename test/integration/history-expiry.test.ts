import type { HistorySpan } from '@strandline/core';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import type { SessionContext } from '../../packages/pipeline/src/engine/session-context.js';
import { Expiry } from '../../packages/pipeline/src/history/expiry.js';
import { OwnedHistory } from '../../packages/pipeline/src/history/owned-history.js';
import { HistoryStage } from './history-stage.js';

test.each(databaseKinds)(
  'a span that continues after a repair forgets its expired start on %s',
  async (kind) => {
    await using stage = await HistoryStage.create(kind);
    const database = stage.store();
    // The stage stops this pipeline, which closes the store.
    stage.define({ deadLetters: database });
    const store = database.history?.('required') ?? expect.fail('The store has no history.');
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

    const context = { config: { history, source: {} }, stream, log: stage.log };
    const expiry = new Expiry(context as unknown as SessionContext, owned);
    expiry.start();
    await waitUntil('the entry has expired', async () => (await store.newest('shop', 'a', 1)).length === 0);
    await expiry.stop();
    await record(span, '2');

    expect((await store.state('shop'))?.spans[0]).toMatchObject({ id: 1, after: '1', through: '2' });
  },
);
