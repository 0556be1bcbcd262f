import { NO_ROWS, type RecentPage, type TableStamp } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { CombinedSession, type TableQueries } from '../src/table/combined-session.js';

async function* pagesOf<Page>(pages: readonly Page[]): AsyncGenerator<Page> {
  for (const page of pages) yield await Promise.resolve(page);
}

async function collect<Page>(pages: AsyncIterable<Page>): Promise<Page[]> {
  const all: Page[] = [];
  for await (const page of pages) all.push(page);
  return all;
}

/** Every table has the rows 1 and 2. Its answers contain `mark`, which shows who was asked. */
function tableOf(table: string, mark: number, horizon: bigint | null): TableQueries {
  const ids = ['1', '2'];
  const own = (asked: readonly string[]): string[] => asked.filter((id) => ids.includes(id));
  return {
    rows: () => expect.unreachable(),
    remap: () => expect.unreachable(),
    hasRowsWithoutId: () => expect.unreachable(),
    ids: () => expect.unreachable(),
    scan: () => pagesOf(ids.map((id) => [id])),
    scanSince: () => pagesOf<RecentPage>([{ ids, recent: { rows: 2, sum: BigInt(mark) }, older: NO_ROWS }]),
    horizon: () => Promise.resolve(horizon === null ? null : { horizon, server: 'one' }),
    tally: (asked) => Promise.resolve({ rows: own(asked).length, sum: BigInt(mark) }),
    dates: (asked) => Promise.resolve(new Map(own(asked).map((id) => [id, mark]))),
    sizes: () => Promise.resolve([{ table, rows: ids.length, slowLookUp: null }]),
    stamps: () => Promise.resolve([{ table } as TableStamp]),
    orderValues: (asked) =>
      Promise.resolve([
        {
          table,
          columns: ['n'],
          counter: 'n',
          rows: new Map(own(asked).map((id) => [id, [String(mark)]])),
          rankedBy: 'n',
          ranks: new Map(own(asked).map((id) => [id, BigInt(mark)])),
        },
      ]),
    boundaries: () => Promise.resolve(new Map([[table, { counter: 'n', upTo: BigInt(mark) }]])),
  };
}

function combined(secondHorizon: bigint | null = 8n): CombinedSession {
  const tables = new Map([
    ['a:', () => tableOf('a', 10, 7n)],
    ['b:', () => tableOf('b', 20, secondHorizon)],
  ]);
  return new CombinedSession({
    table: 'a, b',
    tables: () => Promise.resolve(tables),
    inSnapshot: (scan) => scan,
    logEnd: () => expect.unreachable(),
  });
}

// Equal ids of different tables must stay apart, or one delivered row would stand in for a missing one.
describe('several tables as one', () => {
  const ALL = ['a:1', 'a:2', 'b:1', 'b:2'];

  it('a scan has each row of each table, under its prefix', async () => {
    expect((await collect(combined().snapshot())).flat()).toEqual(ALL);
    const pages = await collect(combined().scanSince(7n));
    expect(pages.flatMap(({ ids }) => ids)).toEqual(ALL);
    expect(pages.map(({ recent }) => recent.sum)).toEqual([10n, 20n]);
  });

  it('each table answers for its own rows, and none for those of a dropped table', async () => {
    const session = combined();
    const ids = ['a:1', 'b:1', 'b:3', 'dropped:1'];
    expect(await session.tally(ids, 7n)).toEqual({ rows: 2, sum: 30n });
    expect(Object.fromEntries(await session.dates(ids))).toEqual({ 'a:1': 10, 'b:1': 20 });
    expect((await session.orderValues(ids)).flatMap(({ rows }) => [...rows])).toEqual([
      ['a:1', ['10']],
      ['b:1', ['20']],
    ]);
    expect([...(await session.boundaries(new Map()))]).toMatchObject([
      ['a', { upTo: 10n }],
      ['b', { upTo: 20n }],
    ]);
    expect(await session.stamps()).toMatchObject([{ table: 'a' }, { table: 'b' }]);
    expect(await session.sizes()).toMatchObject([{ table: 'a' }, { table: 'b' }]);
  });

  it('the horizon is the oldest one, and there is none unless every table has one', async () => {
    expect(await combined().horizon()).toMatchObject({ horizon: 7n });
    expect(await combined(null).horizon()).toBeNull();
  });
});
