import {
  databaseKinds,
  MysqlTestOutbox,
  PostgresTestOutbox,
  TestLog,
  testOutbox,
} from '@strandline/test-kit';
import type { DatabaseKind } from '@strandline/test-kit';
import { mysql, postgres } from 'strandline';
import { v7 } from 'uuid';
import { describe, expect, it } from 'vitest';
import type { VerifyContext } from '../../../packages/recovery/src/verify/context.js';
import { RowOrder } from '../../../packages/recovery/src/coverage/row-order.js';

interface Case {
  readonly columns: string;
  /** The column `n` has the true order. */
  readonly statements: readonly string[];
  readonly snapshotOrder?: readonly string[];
  readonly problem?: RegExp;
}

const TIME = "'2026-01-01 10:00:00'";
const LATER = "'2026-01-01 10:00:01'";
const CREATED = 'created_at timestamp(6) null';
const NOW = 'created_at timestamptz default now()';
const TIE = /^Rows \S+ and \S+ of \S+\.t have the same key and the same created_at, .*snapshotOrder/;

/** These random UUIDs sort against the order of insertion. */
const idOf = (n: number): string => `${String(99_999_999 - n)}-0000-4000-8000-000000000000`;

function insert(numbers: readonly number[], { time = '', key = 'a', id = idOf, table = 't' } = {}): string {
  const rows = numbers.map((n) => `('${id(n)}', '${key}', ${String(n)}${time && `, ${time}`})`);
  return `insert into ${table} (id, k, n${time && ', created_at'}) values ${rows.join()}`;
}

const everywhere = (kind: DatabaseKind): Record<string, Case> => ({
  'no column': {
    columns: 'created_by int',
    statements: [insert([1])],
    problem: /^No column of \S+\.t gives/,
  },
  'a serial beside a UUID': {
    columns: `${CREATED}, seq serial`,
    statements: [insert([1], { time: LATER }), insert([2, 3], { time: TIME })],
  },
  'distinct times, and a tie between keys': {
    columns: CREATED,
    statements: [
      insert([2], { time: LATER }),
      insert([1], { time: TIME }),
      insert([3], { time: TIME, key: 'b' }),
    ],
  },
  'a NULL time': {
    columns: CREATED,
    statements: [insert([1]), insert([2], { time: TIME })],
    problem: /NULL in created_at/,
  },
  ...Object.fromEntries(
    [{}, { snapshotOrder: ['created_at'] }].map((options) => [
      `a tie of random ids with ${JSON.stringify(options)}`,
      {
        ...options,
        columns: CREATED,
        statements: [insert([1, 2, 3], { time: TIME }), insert([4], { time: TIME })],
        ...(kind !== 'postgres' && { problem: TIE }),
      },
    ]),
  ),
  'a tie of counted UUIDv7': {
    columns: CREATED,
    snapshotOrder: ['created_at'],
    statements: [
      insert(
        Array.from({ length: 300 }, (_, n) => n),
        { time: TIME, id: () => v7() },
      ),
    ],
  },
  'a tie of ids that snapshotOrder lists': {
    columns: CREATED,
    snapshotOrder: ['created_at', 'id'],
    statements: [insert([2, 1], { time: TIME, id: String })],
  },
});

const PAGES = `${NOW}, filler text default repeat('x', 1900)`;
const ON_POSTGRES: Record<string, Case> = {
  'one statement over several pages': {
    columns: PAGES,
    statements: [insert([1, 2, 3, 4, 5, 6])],
    problem: TIE,
  },
  'several statements over several pages': {
    columns: PAGES,
    statements: [[1, 2, 3, 4, 5, 6].map((n) => insert([n])).join(';')],
  },
  'a released savepoint': {
    columns: NOW,
    statements: [`begin; savepoint s; ${insert([1])}; release s; ${insert([2])}; commit`],
    problem: TIE,
  },
  'updated rows': {
    columns: CREATED,
    statements: [
      insert([1, 2], { time: TIME }),
      'update t set n = n where n = 1; select pg_stat_force_next_flush()',
    ],
    problem: TIE,
  },
};

/** Treats all rows as missing. Returns the problem, and the values of `n` of the key `a` in the order of the scan. */
async function check(
  kind: DatabaseKind,
  tables: readonly string[],
  { columns, statements, snapshotOrder }: Case,
): Promise<{ problem: string | null; order: number[] }> {
  await using test = await testOutbox(kind);
  const creations = tables.map(
    (t) => `create table ${t} (id varchar(36) primary key, k text, n int, ${columns})`,
  );
  for (const sql of [...creations, ...statements]) {
    if (test instanceof PostgresTestOutbox) await test.db.pool.query(sql);
    if (test instanceof MysqlTestOutbox) await test.db.pool.query(sql);
  }
  const mapping = { id: 'id', key: 'k', type: 'n', ...(snapshotOrder && { snapshotOrder }) };
  const options =
    tables.length > 1 ? { outboxes: { ...mapping, table: tables } } : { outbox: { ...mapping, table: 't' } };
  const source = (kind === 'postgres' ? postgres : mysql)({ url: urlOf(test), ...options });
  const request = { pipeline: 'order', log: new TestLog(), signal: new AbortController().signal };
  const outbox = (await source.outbox?.(request)) ?? expect.fail('The source has no outbox reader.');
  try {
    const ids: string[] = [];
    for await (const page of outbox.scan('insertion')) ids.push(...page);
    const transaction = { id: '0', ordinal: 0, commitTime: '2026-01-01T00:00:00.000000Z' };
    const events = await outbox.read(ids.map((id) => ({ id, position: 'p', transaction })));
    const rows = events.flatMap((event) =>
      event === null ? [] : [{ id: event.id, key: event.key, type: event.type, undeliverable: null }],
    );
    const rowOrder = new RowOrder({ outbox } as VerifyContext, false);
    await rowOrder.check(rows.slice(0, 1));
    await rowOrder.check(rows.slice(1));
    return {
      problem: rowOrder.problem,
      order: rows.filter(({ key }) => key === 'a').map(({ type }) => Number(type)),
    };
  } finally {
    await outbox.close();
  }
}

function urlOf(test: unknown): string {
  if (test instanceof PostgresTestOutbox || test instanceof MysqlTestOutbox) return test.db.url;
  throw new Error('The outbox is in no database.');
}

describe.each(databaseKinds)('the order of missing rows on %s', (kind) => {
  const cases = { ...everywhere(kind), ...(kind === 'postgres' && ON_POSTGRES) };
  it.each(Object.entries(cases))('is right or has a problem: %s', async (_, given) => {
    const { problem, order } = await check(kind, ['t'], given);
    expect(problem).toEqual(given.problem === undefined ? null : expect.stringMatching(given.problem));
    expect(order.length).toBeGreaterThan(0);
    if (problem === null) expect(order).toEqual(order.toSorted((a, b) => a - b));
  });

  it('is unknown if a key has rows in two tables, or one of the tables has no order', async () => {
    const problemOf = async (columns: string, key: string): Promise<string | null> => {
      const statements = [insert([1, 2]), insert([3], { table: 'u', key })];
      return (await check(kind, ['t', 'u'], { columns, statements })).problem;
    };
    expect(await problemOf('seq serial', 'b')).toBeNull();
    expect(await problemOf('seq serial', 'a')).toMatch(/same key in different tables/);
    expect(await problemOf('other int', 'b')).toMatch(/^No column of/);
  });
});
