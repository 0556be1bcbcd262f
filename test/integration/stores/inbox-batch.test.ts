import type { BatchContext, OutboxEvent } from '@strandline/core';
import { databaseKinds } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import {
  context,
  increment,
  InboxDatabase,
  outboxEvent,
  type BatchHandle,
  type TestBatchEffect,
} from '../shared/inbox-database.js';

const events = (...ids: readonly string[]) => ids.map((id) => outboxEvent(id));

/** An effect that counts each event, and tells what it was given. */
function batches(db: InboxDatabase): { readonly given: string[][]; readonly effect: TestBatchEffect } {
  const given: string[][] = [];
  const one = increment(db.isPostgres);
  return {
    given,
    effect: async (tx, batch, ctx) => {
      given.push(batch.map(({ id }) => id));
      for (const event of batch) await one(tx, event, ctx);
    },
  };
}

describe.each(databaseKinds)('%s: an inbox of batches', (kind) => {
  test('gives the effect what is not recorded yet, in order, and nothing when all is', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    const handle = db.batchHandler(effect);
    await handle(events('1', '2', '3'), context());
    await handle(events('2', '3', '4', '5'), context());
    await handle(events('3', '5'), context());
    await handle(events('7', '1', '6'), context());
    expect(given).toEqual([
      ['1', '2', '3'],
      ['4', '5'],
      ['7', '6'],
    ]);
    expect([await db.counter('k'), await db.records()]).toEqual([7, 7]);
  });

  test('takes the single event of a pipeline without batch as a batch of one', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    const handle = db.batchHandler(effect);
    for (const id of ['1', '2', '1']) await handle(outboxEvent(id) as never, context());
    expect([given, await db.counter('k')]).toEqual([[['1'], ['2']], 2]);
  });

  test('is the remedy when an inbox of single events is given a batch', async () => {
    await using db = await InboxDatabase.create(kind);
    const handle = db.handler(increment(db.isPostgres));
    await expect(handle(events('1', '2') as never, context())).rejects.toMatchObject({
      code: 'INBOX_CONFIG',
      remedy: expect.stringContaining('batchInbox') as string,
    });
  });

  test('finds a duplicate that follows many new events', async () => {
    await using db = await InboxDatabase.create(kind);
    const given: string[][] = [];
    const handle = db.batchHandler((_, batch) => given.push(batch.map(({ id }) => id)));
    const many = (prefix: string): string[] => Array.from({ length: 200 }, (_, n) => prefix + String(n));
    for (const ids of [many('a'), ['x'], ['x'], many('b'), ['y', 'z'], ['v', 'a7', 'z']])
      await handle(events(...ids), context());
    expect(given).toEqual([many('a'), ['x'], many('b'), ['y', 'z'], ['v']]);
    expect(await db.records()).toBe(404);
  });

  test('is one transaction: when it fails, none of it has taken place', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    const failure = new Error('no');
    let failing = true;
    const handle: BatchHandle = db.batchHandler(async (tx, batch, ctx) => {
      await effect(tx, batch, ctx);
      if (failing) throw failure;
    });
    await expect(handle(events('1', '2'), context())).rejects.toBe(failure);
    expect([await db.counter('k'), await db.records()]).toEqual([0, 0]);
    failing = false;
    await handle(events('1'), context());
    await handle(events('1', '2', '3'), context());
    expect(given).toEqual([['1', '2'], ['1'], ['2', '3']]);
    expect(await db.counter('k')).toBe(3);
  });

  test('commits nothing of a reported event or its followers, even if the effect has applied them', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    const poison = new Set(['a2', 'c1']);
    const handle = db.batchHandler(async (tx, batch, ctx) => {
      await effect(tx, batch, ctx);
      const bad = batch.find(({ id }) => poison.has(id));
      if (bad !== undefined) ctx.fail({ ...bad }, new Error('no'));
    });
    const batch = ['a1', 'a2', 'a3', 'b1', 'c1'].map((id) => outboxEvent(id, { key: id.charAt(0) }));
    const totals = async (): Promise<number[]> => Promise.all(['a', 'b', 'c'].map((key) => db.counter(key)));
    const failed: string[] = [];
    const fail = ({ id }: OutboxEvent): void => void failed.push(id);
    const ctx: BatchContext = { ...context(), acrossKeys: true, fail };
    await handle(batch, ctx);
    expect([failed, given.at(-1), await totals()]).toEqual([
      ['a2', 'c1'],
      ['a1', 'b1'],
      [1, 1, 0],
    ]);
    poison.clear();
    await handle(batch, ctx);
    expect([given.at(-1), await totals()]).toEqual([
      ['a2', 'a3', 'c1'],
      [3, 1, 1],
    ]);
  });

  test('does not deadlock on batches that are regrouped after a crash and run at once', async () => {
    await using db = await InboxDatabase.create(kind);
    const applied: string[] = [];
    const effect: TestBatchEffect = (_, batch) => applied.push(...batch.map(({ id }) => id));
    const [owner, formerOwner] = [db.batchHandler(effect), db.batchHandler(effect)];
    const ids = Array.from({ length: 2_000 }, (_, n) => String(n));
    const every = (step: number, from: number): string[] => ids.filter((_, n) => n % step === from);
    await owner(events(...every(7, 0)), context());
    await Promise.all([
      ...[0, 1, 2, 3].map((from) => owner(events(...every(4, from)), context())),
      ...[0, 1, 2].map((from) => formerOwner(events(...every(3, from).toReversed()), context())),
    ]);
    expect(applied.toSorted()).toEqual(ids.toSorted());
  });

  test('takes an id that comes twice in it once', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    await db.batchHandler(effect)(events('1', '2', '1'), context());
    expect(given).toEqual([['1', '2']]);
  });

  test('takes as many events as a batch may have', async () => {
    await using db = await InboxDatabase.create(kind);
    let given: readonly string[] = [];
    const handle = db.batchHandler((_, batch) => {
      given = batch.map(({ id }) => id);
    });
    const ids = Array.from({ length: 5_000 }, (_, n) => String(n));
    await handle(events(...ids.slice(1_500, 1_502)), context());
    await handle(events(...ids), context());
    expect(given).toEqual(ids.filter((id) => id !== '1500' && id !== '1501'));
    expect(await db.records()).toBe(5_000);
  });

  test('and another one that overlaps it, at the same time: each event once', async () => {
    await using db = await InboxDatabase.create(kind);
    const { given, effect } = batches(db);
    const [one, other] = [db.batchHandler(effect), db.batchHandler(effect)];
    await one(events('0'), context());
    const ids = Array.from({ length: 40 }, (_, n) => String(n + 1));
    await Promise.all([
      one(events(...ids.slice(0, 30)), context()),
      other(events(...ids.slice(10)), context()),
    ]);
    expect(given.flat().toSorted((a, b) => Number(a) - Number(b))).toEqual(['0', ...ids]);
    expect(await db.counter('k')).toBe(41);
  });
});
