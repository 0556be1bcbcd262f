import { describe, expect, it } from 'vitest';
import { combinePruning, type PrunedTable } from '../src/prune/combined-pruning.js';
import { CombinedSession, type TableQueries } from '../src/table/combined-session.js';
import { outboxSchema, type OutboxTable } from '../src/options/outbox-options.js';
import { isRenumbered } from '../src/index.js';
import { movedTable, OutboxSet } from '../src/options/outbox-set.js';
import { outboxesSchema } from '../src/options/outboxes-options.js';
import { rowPosition, rowValues, unreadTables } from '../src/snapshot/snapshot-position.js';
import { TablePattern } from '../src/options/table-pattern.js';

const schema = outboxesSchema(
  outboxSchema({ name: 63, unit: 'bytes', qualifier: 'schema', columns: 9, keyColumns: 9 }),
);
const mapping = (table: string, idPrefix?: string): OutboxTable => ({
  table,
  id: 'id',
  key: 'k',
  columns: [],
  idPrefix,
});

describe('the option outboxes', () => {
  it('has one entry for each name, and takes the table of a preset', () => {
    const entries = schema.parse([{ table: ['a', 't_*.b'], id: 'id', key: 'k' }, { preset: 'debezium' }]);
    expect(entries.map(({ table }) => table)).toEqual(['a', 't_*.b', 'outboxevent']);
  });

  it.each([
    [[], []],
    [{ table: [], id: 'id', key: 'k' }, ['table']],
    [
      [{ preset: 'debezium' }, { table: ['a', 'a.b.c'], id: 'id', key: 'k' }],
      [1, 'table'],
    ],
    [{ table: ['a', 'b'], key: 'k' }, ['id']],
  ])('%j is refused once, at %j', (given, path) => {
    expect(schema.safeParse(given).error?.issues.map((issue) => issue.path)).toEqual([path]);
  });
});

it('the first matching entry maps a table, and none maps the table of outbox', () => {
  const entries = ['t_a.outbox', 't_*.outbox'].map((table) => ({
    outbox: { ...mapping(table), key: table },
    pattern: new TablePattern(table, ''),
  }));
  const set = new OutboxSet(entries, new TablePattern('t_b.outbox', ''));
  const of = (name: string): OutboxTable | null => set.mappingOf({ schema: name, name: 'outbox' });
  expect([of('t_a')?.key, of('t_b'), of('t_c.d')?.table]).toEqual(['t_a.outbox', null, '"t_c.d".outbox']);
  const grown = { table: 't_b.outbox', outboxes: set.description };
  expect(movedTable({ table: 't_b.outbox' }, grown)).toBeNull();
  expect(movedTable(grown, { ...grown, table: '' })).toBe('t_b.outbox');
  expect(movedTable({ ...grown, table: '' }, grown)).toBe('t_b.outbox');
});

it('rows are renumbered when outbox is added or removed beside outboxes', () => {
  const both = { table: 'shop.outbox', outboxes: '["t_*.outbox"]' };
  const several = { ...both, table: '' };
  expect([isRenumbered(both, several), isRenumbered(several, both)]).toEqual([true, true]);
  expect(isRenumbered(both, both)).toBe(false);
  expect(isRenumbered({ table: 'shop.outbox' }, { table: 'shop.renamed' })).toBe(false);
});

it('a snapshot resumes in the table of its watermark, or in the next one', () => {
  const [single, a, b, c] = [mapping('x'), mapping('a', 's.a:'), mapping('b', 's.b:'), mapping('c', 's.c:')];
  const unread = (after: string, ...outboxes: OutboxTable[]): unknown =>
    unreadTables(
      outboxes.map((outbox) => ({ outbox })),
      after,
    ).map((table) => [table.outbox.table, rowValues(table.outbox, table.after)]);
  expect(rowPosition(single, ['7'])).toBe('snapshot:["7"]');
  expect(unread(rowPosition(single, ['7']), a, single)).toEqual([
    ['x', ['7']],
    ['a', null],
  ]);
  expect(unread(rowPosition(b, ['7']), c, b, a, single)).toEqual([
    ['b', ['7']],
    ['c', null],
  ]);
  expect(unread(rowPosition(b, ['7']), c, a, single)).toEqual([['c', null]]);
});

it('an id is looked up in its own table, whatever colons it has', async () => {
  const holding = (stored: string) => (): TableQueries => ({
    ids: (ids) => Promise.resolve(ids.filter((id) => id === stored)),
    rows: () => expect.unreachable(),
    remap: () => expect.unreachable(),
    hasRowsWithoutId: () => expect.unreachable(),
    scan: () => expect.unreachable(),
    orderValues: () => expect.unreachable(),
    boundaries: () => expect.unreachable(),
    sizes: () => expect.unreachable(),
    stamps: () => expect.unreachable(),
    dates: () => expect.unreachable(),
  });
  const session = new CombinedSession({
    table: '',
    inSnapshot: () => expect.unreachable(),
    tables: () =>
      Promise.resolve(
        new Map([
          ['', holding('urn:1')],
          ['s:x.a:', holding('urn:2')],
        ]),
      ),
    logEnd: () => Promise.resolve(''),
  });
  const ids = ['urn:1', 'urn:2', 's:x.a:urn:1', 's:x.a:urn:2', 'gone.a:urn:1'];
  expect(await session.ids(ids)).toEqual(['urn:1', 's:x.a:urn:2']);
});

it('pruning pages through the tables, and deletes each row from its own', async () => {
  const deleted: string[] = [];
  const table = (label: string, ids: readonly string[]): PrunedTable => {
    const rows: Pick<PrunedTable['rows'], 'byKey' | 'remove'> = {
      byKey: (_, after, limit) =>
        Promise.resolve(
          ids
            .filter((id) => id > (after?.[0] ?? ''))
            .slice(0, limit)
            .map((id) => ({ key: [id], id, old: true })),
        ),
      remove: (_, keys) => {
        deleted.push(...keys.map((key) => `${label} ${key.join()}`));
        return Promise.resolve(keys.length);
      },
    };
    return { label, idPrefix: `${label}:`, rows } as PrunedTable;
  };
  const { rows } = combinePruning([
    table('s.c', ['1', '2']),
    table('s.b', []),
    table('s.a', ['1', '2', '3']),
  ]);
  const first = await rows.byKey(0, null, 2);
  const second = await rows.byKey(0, first.at(-1)?.key ?? null, 2);
  expect([...first, ...second].map(({ id }) => id)).toEqual(['s.a:1', 's.a:2', 's.a:3', 's.c:1']);
  expect(
    await rows.remove(
      0,
      second.map(({ key }) => key),
    ),
  ).toBe(2);
  expect(deleted).toEqual(['s.a 3', 's.c 1']);
});
