import type { BatchContext, OutboxEvent } from '@strandline/core';
import { testContext, testEvent } from 'strandline/testing';
import { expect, it } from 'vitest';
import { runBatch } from '../../src/inbox/common/batch.js';
import type { Database, InboxConnection } from '../../src/inbox/common/database.js';
import { Inbox } from '../../src/inbox/common/inbox.js';
import { validate } from '../../src/inbox/common/options.js';

/** A transaction is the list of ids that the effect has applied. */
function memoryInbox(committed: string[]): Inbox<string[]> {
  const done = (): Promise<void> => Promise.resolve();
  const open = (): Promise<Partial<InboxConnection<string[]>>> => {
    const tx: string[] = [];
    return Promise.resolve({
      pooled: null,
      run: (effect) => effect(tx),
      record: () => Promise.resolve({ existing: [], existingAlso: [], related: [], lacking: [] }),
      commit: () => done().then(() => void committed.push(...tx)),
      rollback: () => Promise.resolve(false),
      restore: done,
      release: () => undefined,
    });
  };
  return new Inbox({ prepare: done, open, size: 1 } as Database<string[]>, validate({}), null, {});
}

it.each<[string, (events: OutboxEvent[]) => OutboxEvent[]]>([
  ['sorts', (events) => events.sort((a, b) => b.id.localeCompare(a.id))],
  ['empties', (events) => events.splice(0)],
])('an effect that %s its array commits exactly the events that are settled', async (_, rearrange) => {
  const events = ['a1', 'a2', 'a3', 'b1'].map(
    (id) => ({ table: 'outbox', id, position: id, key: id[0] }) as OutboxEvent,
  );
  const ctx = {
    pipeline: 'test',
    signal: new AbortController().signal,
    replayRun: null,
    settledBefore: null,
    fail: () => undefined,
  } as unknown as BatchContext;
  const committed: string[] = [];
  await runBatch(memoryInbox(committed), events, ctx, (tx, given, batchCtx) => {
    for (const event of rearrange(given as OutboxEvent[])) {
      if (event.id === 'a2') batchCtx.fail(event, new Error('poison'));
      else tx.push(event.id);
    }
  });
  expect(committed.toSorted()).toEqual(['a1', 'b1']);
});

it('an effect that runs again after ctx.fail gets its events unchanged', async () => {
  const events = ['a', 'b'].map((id) => testEvent({ id, key: id, payload: [`${id}1`, `${id}2`] }));
  const committed: string[] = [];
  await runBatch(memoryInbox(committed), events, testContext(), (tx, given, ctx) => {
    for (const event of given) {
      tx.push(...(event.payload as string[]).splice(0));
      if (event.id === 'b') ctx.fail(Object.assign(event, { id: 'other' }), new Error('poison'));
    }
  });
  expect(committed).toEqual(['a1', 'a2']);
});
