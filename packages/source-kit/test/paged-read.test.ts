import { PAGE_BYTES, type OutboxEvent, type RowReference } from '@strandline/core';
import { expect, test } from 'vitest';
import { SqlOutboxReader, type OutboxSession } from '../src/table/sql-outbox-reader.js';

const REFERENCES = Array.from({ length: 2_000 }, (_, n) => ({ id: String(n) }) as RowReference);
const isDeleted = (id: string): boolean => id.endsWith('07');

const TABLES: Record<string, (n: number) => number> = {
  'small rows': () => 100,
  'rows that turn large': (n) => (n < 1_200 ? 100 : 500_000),
  'a few rows beyond a page': (n) => (n % 300 === 299 ? 2 * PAGE_BYTES : 100),
  'alternating rows': (n) => (n % 2 === 0 ? 100 : PAGE_BYTES),
};

test.each(Object.entries(TABLES))(
  '%s that arrive in reverse are read in bounded pages',
  async (_, sizeOf) => {
    let held: number[] = [];
    const rows: OutboxSession['rows'] = (ids, keeps) => {
      const kept = ids.toReversed().filter((id) => !isDeleted(id) && keeps(id, sizeOf(Number(id))));
      // Two rows are kept whatever their size: the first to arrive, and the first that was asked for.
      held = kept.slice(1, -1).map((id) => sizeOf(Number(id)));
      return Promise.resolve(new Map(kept.map((id) => [id, () => ({ id }) as OutboxEvent])));
    };
    const reader = await SqlOutboxReader.open({
      connect: () =>
        Promise.resolve({
          session: { rows } as OutboxSession,
          untilVisible: () => Promise.resolve(),
          close: () => Promise.resolve(),
        }),
      explain: (error) => error,
      signal: new AbortController().signal,
    });
    const found: (OutboxEvent | null)[] = [];
    while (found.length < REFERENCES.length) {
      const page = await reader.read(REFERENCES.slice(found.length, found.length + 500), true);
      expect(page.length).toBeGreaterThan(0);
      expect(held.reduce((sum, bytes) => sum + bytes, 0)).toBeLessThanOrEqual(PAGE_BYTES);
      found.push(...page);
    }
    expect(found).toEqual(REFERENCES.map(({ id }) => (isDeleted(id) ? null : { id })));
    // A program that does not ask for pages gets every row.
    expect(await reader.read(REFERENCES)).toEqual(found);
  },
);

test('a connection counts as idle only if nothing can still use it', async () => {
  const closed: boolean[] = [];
  const session = {
    async *scan() {
      yield await Promise.resolve(['1']);
    },
    logEnd: () => Promise.resolve('end'),
    sizes: () => new Promise(() => undefined),
  } as unknown as OutboxSession;
  const reader = await SqlOutboxReader.open({
    connect: () =>
      Promise.resolve({
        session,
        untilVisible: () => Promise.resolve(),
        close: (isIdle) => Promise.resolve(void closed.push(isIdle)),
      }),
    explain: (error) => error,
    signal: new AbortController().signal,
  });
  for (const leavesEarly of [false, true])
    for await (const _ of reader.scan('insertion')) if (leavesEarly) break;
  void reader.sizes?.();
  await reader.logEnd();
  await reader.close();
  expect(closed).toEqual([true, false, false]);
});
