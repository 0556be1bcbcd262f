import {
  SOURCE_DATABASE,
  StrandlineError,
  type OffsetStore,
  type Source,
  type SourceIdentity,
} from '@strandline/core';
import { derivedScope } from '@strandline/delivery';
import { memoryOffsets } from '@strandline/stores/local';
import { TestLog } from '@strandline/test-kit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { offsetOfDroppedDatabase } from '../src/operations/stored-offsets/dropped-database.js';
import { StoredOffsets } from '../src/operations/stored-offsets/stored-offsets.js';

const SHOP = { source: 'postgres', system: '1', database: 'shop', slot: 'orders', table: 'public.outbox' };
const REPLAY = { ...SHOP, replay: '{}' };
const context = { signal: new AbortController().signal, log: new TestLog() };

async function storeWith(offsets: Record<string, SourceIdentity>): Promise<[OffsetStore, StoredOffsets]> {
  const store = memoryOffsets();
  for (const [name, identity] of Object.entries(offsets))
    await store.claim(name, { identity, watermark: '1' });
  return [store, new StoredOffsets(store, context)];
}

describe('a removal', () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  async function removed(
    offsets: StoredOffsets,
    name: string,
    review = (): unknown => null,
  ): Promise<unknown> {
    const outcome = offsets.remove(name, review).catch((error: unknown) => error);
    await vi.advanceTimersByTimeAsync(10_000);
    return outcome;
  }

  test('takes its own replays along, and leaves no mark', async () => {
    const others = { 'mail/a.1': { ...SHOP, slot: 'mail' }, 'mail-replay/a.1': { ...REPLAY, slot: 'mail' } };
    const twin = { 'orders/a.1.2': SHOP, 'fix/a.1.2': REPLAY };
    const [store, offsets] = await storeWith({ 'orders/a.1': SHOP, 'fix/a.1': REPLAY, ...others, ...twin });
    await store.replace('orders-replay/a.1', null, null);
    await store.replace('orders/a.1', await store.load('orders/a.1'), {
      identity: SHOP,
      watermark: '2',
      completed: [],
    });
    expect(await removed(offsets, 'orders/a.1')).toMatchObject({ replays: ['fix/a.1'] });
    expect((await offsets.list()).map(({ name }) => name)).toEqual(
      Object.keys({ ...others, ...twin }).toSorted(),
    );
    expect([await store.replaced('orders/a.1'), await store.replaced('orders-replay/a.1')]).toEqual([
      null,
      null,
    ]);
  });

  test.each(['', 'orders', 'orders/a', 'orders/*', 'orders/a.1/x'])(
    'finds nothing for the name %j',
    async (name) => {
      const [, offsets] = await storeWith({ 'orders/a.1': SHOP });
      expect(await removed(offsets, name)).toMatchObject({ code: 'PIPELINE_NO_OFFSET' });
    },
  );

  test.each([
    ['orders/a.1', 'watch'],
    ['fix/a.1', 'watch'],
    ['orders/a.1', 'question'],
  ])('is refused if %s is saved during the %s', async (name, during) => {
    const [store, offsets] = await storeWith({ 'orders/a.1': SHOP, 'fix/a.1': REPLAY });
    const save = async (): Promise<unknown> => {
      const offset = await store.load(name);
      return offset && store.commit(name, { ...offset, revision: 1 });
    };
    if (during === 'watch') setTimeout(() => void save(), 7_000);
    const outcome = await removed(offsets, 'orders/a.1', during === 'question' ? save : undefined);
    expect(outcome).toMatchObject({ code: 'PIPELINE_RUNNING' });
    expect(await offsets.list()).toHaveLength(2);
  });
});

describe('the offset of a dropped database', () => {
  const SCOPE = derivedScope({ server: '1', name: 'shop' });
  const [HERE, THERE] = [
    { ...SHOP, ownerAddress: 'db:5432' },
    { ...SHOP, ownerAddress: 'live:5432' },
  ];

  /** Only the database `postgres` can be reached. */
  function sourceAt(url: string, code: string): Source {
    const database = {
      kind: 'postgres',
      address: 'db:5432',
      settings: () => ({ url, database: 'shop' }),
      at: (other: string) => sourceAt(other, code),
      identify: () =>
        url === 'postgres://user@db/postgres?ssl=true'
          ? Promise.resolve({ server: '1' })
          : Promise.reject(new StrandlineError(code, 'No.', 'None.')),
    };
    return { [SOURCE_DATABASE]: database } as unknown as Source;
  }

  test.each<[story: string, Record<string, SourceIdentity>, answer: string, expected: string | null]>([
    [
      'saved through this address',
      { 'orders/a': HERE, 'orders/b': THERE, 'mail/a': HERE },
      'DATABASE_MISSING',
      'orders/a',
    ],
    ['saved from this server by 0.6.0', { [`orders/${SCOPE}`]: SHOP }, 'DATABASE_MISSING', `orders/${SCOPE}`],
    ['the same without defaults', { orders: SHOP }, 'DATABASE_MISSING', 'orders'],
    [
      "another server's, saved by 0.6.0",
      { 'orders/shop.0': SHOP, orders: { ...SHOP, system: '2' } },
      'DATABASE_MISSING',
      'refused',
    ],
    ["another address's", { 'orders/b': THERE }, 'DATABASE_MISSING', 'refused'],
    ["another database's", { 'orders/b': { ...HERE, database: 'other' } }, 'DATABASE_MISSING', 'refused'],
    ['two that can be meant', { 'orders/a': HERE, 'orders/b': HERE }, 'DATABASE_MISSING', 'refused'],
    ['the server is down', { 'orders/a': HERE }, 'UNREACHABLE', null],
    ['the login is refused', { 'orders/a': HERE }, 'AUTHENTICATION', null],
  ])('%s', async (_, stored, answer, expected) => {
    const [, offsets] = await storeWith(stored);
    const source = sourceAt('postgres://user@db/shop?ssl=true', `PG_${answer}`);
    const found = offsetOfDroppedDatabase(source, offsets, { pipeline: 'orders', ...context });
    if (expected === 'refused') await expect(found).rejects.toMatchObject({ code: 'PIPELINE_NO_OFFSET' });
    else expect(await found).toBe(expected);
  });
});
