import type { Offset } from '@strandline/core';
import {
  databaseKinds,
  MysqlTestOutbox,
  PostgresTestOutbox,
  TestLog,
  testOutbox,
  type DatabaseKind,
} from '@strandline/test-kit';
import { mysql, postgres, type OutboxEvent } from 'strandline';
import { v7 } from 'uuid';
import { describe, expect, it } from 'vitest';
import { completeSource } from '../../../packages/delivery/src/support/complete-ports.js';
import { RowOrder } from '../../../packages/recovery/src/coverage/row-order.js';
import { applyBoundaries } from '../../../packages/recovery/src/history/boundaries.js';
import { SnapshotStage } from '../shared/snapshot-stage.js';

interface Case {
  readonly columns: string;
  /** The column `n` has the true order. */
  readonly statements: readonly string[];
  readonly snapshotOrder?: string[];
  readonly problem?: RegExp;
}

const TIME = "'2026-01-01 10:00:00'";
const LATER = "'2026-01-01 10:00:01'";
const CREATED = 'created_at timestamp(6) null';
const NO_COLUMN = /^Rows \S+ and \S+ of \S+\.t have the same key, and no column gives their order\.$/;
const OLDER = /older than the counter seq/;

/** These random UUIDs sort against the order of insertion. */
const idOf = (n: number): string => `${String(99_999_999 - n)}-0000-4000-8000-000000000000`;

function insert(numbers: readonly number[], { time = '', key = 'a', id = idOf, table = 't' } = {}): string {
  const rows = numbers.map((n) => `('${id(n)}', '${key}', ${String(n)}${time && `, ${time}`})`);
  return `insert into ${table} (id, k, n${time && ', created_at'}) values ${rows.join()}`;
}

/** A counter with which a table is created, as in the standard outbox. */
function counted(kind: DatabaseKind, table = 't'): string[] {
  return kind === 'postgres' ? [] : [`alter table ${table} auto_increment = 1000000000000`];
}

const everywhere = (kind: DatabaseKind): Record<string, Case> => ({
  'no column, and one row for each key': {
    columns: 'created_by int',
    statements: [insert([1]), insert([2], { key: 'b' })],
  },
  'a creation time': {
    columns: CREATED,
    statements: [insert([1], { time: TIME }), insert([2], { time: LATER })],
    problem: NO_COLUMN,
  },
  UUIDv7: { columns: CREATED, statements: [insert([1, 2], { id: () => v7() })], problem: NO_COLUMN },
  'a number that is unique with the key': {
    columns: 'line int, unique (k, line)',
    statements: [insert([1, 2]), 'update t set line = n'],
    problem: NO_COLUMN,
  },
  'a version that is not unique with the key': {
    columns: 'version int',
    statements: [insert([1, 2]), 'update t set version = n'],
    problem: NO_COLUMN,
  },
  'a version within the key, against the counter': {
    columns: 'seq serial, version int, unique (k, version)',
    statements: [insert([2, 1, 3]), 'update t set version = n'],
  },
  'a counter, against the time': {
    columns: `${CREATED}, seq serial`,
    statements: [...counted(kind), insert([1], { time: LATER }), insert([2, 3], { time: TIME })],
  },
  'a counter that a migration has filled in': {
    columns: CREATED,
    statements: [insert([1, 2]), 'alter table t add seq serial'],
    problem: OLDER,
  },
  'snapshotOrder, with a tie between keys': {
    columns: CREATED,
    snapshotOrder: ['created_at'],
    statements: [
      insert([2], { time: LATER }),
      insert([1], { time: TIME }),
      insert([3], { time: TIME, key: 'b' }),
    ],
  },
  'a NULL in snapshotOrder': {
    columns: CREATED,
    snapshotOrder: ['created_at'],
    statements: [insert([1]), insert([2], { time: TIME })],
    problem: /NULL in created_at/,
  },
  'a tie in snapshotOrder': {
    columns: CREATED,
    snapshotOrder: ['created_at'],
    statements: [insert([1, 2], { time: TIME, id: () => v7() })],
    problem: /the same created_at/,
  },
  'a tie in snapshotOrder, and a counter': {
    columns: `${CREATED}, seq serial`,
    snapshotOrder: ['created_at'],
    statements: [...counted(kind), insert([1, 2, 3], { time: TIME })],
  },
  'a tie of ids that snapshotOrder lists': {
    columns: CREATED,
    snapshotOrder: ['created_at', 'id'],
    statements: [insert([2, 1], { time: TIME, id: String })],
  },
});

const ON_POSTGRES: Record<string, Case> = {
  ...Object.fromEntries(
    ['cache 20', 'increment 50', 'cycle'].map((option) => [
      `an identity with ${option}`,
      {
        columns: `seq int generated always as identity (${option})`,
        statements: [insert([1, 2])],
        problem: NO_COLUMN,
      },
    ]),
  ),
  ...Object.fromEntries(
    ['null', '0'].flatMap((value) => {
      const add = `alter table t add seq bigint default ${value}; create sequence s; alter table t alter seq set default nextval('s')`;
      const one = { columns: CREATED, statements: [insert([1]), add, insert([2, 3])] };
      const two = { columns: CREATED, statements: [insert([1, 2]), add], problem: OLDER };
      return [
        [`one row with ${value} in the counter`, one],
        [`two rows with ${value} in the counter`, two],
      ];
    }),
  ),
};

/** Treats all rows as missing. Returns the problem, and the values of `n` of the key `a` in the order of the scan. */
async function check(
  kind: DatabaseKind,
  tables: readonly string[],
  { columns, statements, snapshotOrder }: Case,
): Promise<{ problem: string | null; order: number[] }> {
  await using test = await testOutbox(kind);
  const creations = tables.map(
    (t) => `create table ${t} (id varchar(36) primary key, k varchar(9), n int, ${columns})`,
  );
  for (const sql of [...creations, ...statements]) {
    if (test instanceof PostgresTestOutbox) await test.db.pool.query(sql);
    if (test instanceof MysqlTestOutbox) await test.db.pool.query(sql);
  }
  const mapping = { id: 'id', key: 'k', type: 'n', ...(snapshotOrder && { snapshotOrder }) };
  const options =
    tables.length > 1 ? { outboxes: { ...mapping, table: tables } } : { outbox: { ...mapping, table: 't' } };
  const source = completeSource((kind === 'postgres' ? postgres : mysql)({ url: test.url, ...options }));
  const request = { pipeline: 'order', log: new TestLog(), signal: new AbortController().signal };
  const outbox = (await source.outbox(request)) ?? expect.fail('The source has no outbox reader.');
  try {
    const rowOrder = new RowOrder(await applyBoundaries(outbox, undefined, 'order'));
    const ids: string[] = [];
    for await (const page of outbox.scan('insertion')) ids.push(...page);
    const transaction = { id: '0', ordinal: 0, commitTime: '2026-01-01T00:00:00.000000Z' };
    const events = await outbox.read(ids.map((id) => ({ id, position: 'p', transaction })));
    const rows = events.filter((event) => event !== null);
    await rowOrder.check(outbox, rows.slice(0, 1));
    await rowOrder.check(outbox, rows.slice(1));
    return {
      problem: rowOrder.problem,
      order: rows.filter(({ key }) => key === 'a').map(({ type }) => Number(type)),
    };
  } finally {
    await outbox.close();
  }
}

describe.each(databaseKinds)('the order of rows on %s', (kind) => {
  const cases = { ...everywhere(kind), ...(kind === 'postgres' && ON_POSTGRES) };
  it.each(Object.entries(cases))('is right or has a problem: %s', async (_, given) => {
    const { problem, order } = await check(kind, ['t'], given);
    expect(problem).toEqual(given.problem === undefined ? null : expect.stringMatching(given.problem));
    expect(order.length).toBeGreaterThan(0);
    if (problem === null) expect(order).toEqual(order.toSorted((a, b) => a - b));
  });

  it('is unknown if a key has rows in two tables, or one of the tables has no order', async () => {
    const problemOf = async (columns: string, key: string): Promise<string | null> => {
      const statements = [...counted(kind), insert([1, 2]), insert([3], { table: 'u', key })];
      return (await check(kind, ['t', 'u'], { columns, statements })).problem;
    };
    expect(await problemOf('seq serial', 'b')).toBeNull();
    expect(await problemOf('seq serial', 'a')).toMatch(/in another table/);
    expect(await problemOf('other int', 'b')).toMatch(NO_COLUMN);
  });

  it('is kept by a snapshot that resumes among rows with NULL, and not given up for another', async () => {
    await using outbox = await testOutbox(kind);
    await using session = await outbox.session();
    await using stage = new SnapshotStage(outbox, { outbox: { snapshotOrder: ['n'] } });
    const ids = await outbox.insert(['first', 'b', 'c', 'd', 'e', 'e'].map((key) => ({ key })));
    await session.run('ALTER TABLE outbox ADD n int');
    await session.run('UPDATE outbox SET n = 9 - id WHERE id > 3');
    const hasRanges = ({ watermark, completed }: Offset): boolean =>
      watermark === 'snapshot:[null,"1"]' && completed.length === 2;
    await stage.interrupt(['first', 'c', 'd'], hasRanges);
    {
      await using other = stage.define(undefined, { source: { outbox: { snapshotOrder: ['id'] } } });
      await expect(other.start().then(() => other.finished)).rejects.toThrow(/began in another/);
    }
    await stage.start();
    await stage.untilHandled(3);
    const idsOf = (key: string): string[] =>
      stage.handled.filter((event: OutboxEvent) => event.key === key).map(({ id }) => id);
    expect([idsOf('b'), idsOf('e'), stage.ids.length]).toEqual([[ids[1]], [ids[5], ids[4]], 3]);
  });
});
