import type pg from 'pg';
import { expect, it } from 'vitest';
import { SnapshotOrder } from '@strandline/source-kit';
import { SnapshotReader } from '../src/snapshot/snapshot-reader.js';
import { outboxTable } from './outbox.js';

const MIB = 1024 * 1024;

interface Statement {
  readonly text: string;
  readonly values?: string[][];
  emit?(event: 'row', row: string[]): void;
  callback?(): void;
}

/** A client with `count` rows of the given payload size. It records the size of each fetch. */
function session(count: number, payloadBytes: number): { sql: pg.Client; fetches: number[] } {
  const payload = 'x'.repeat(payloadBytes);
  const fetches: number[] = [];
  let id = 0;
  const rowOf = (n: string): string[] => [n, '700', n, 'k', payload, `1(${n},1)`];
  const query = (statement: string | Statement): Promise<{ rows: string[][] }> => {
    if (typeof statement === 'string') return Promise.resolve({ rows: [] });
    const wanted = Number(/^fetch (\d+)/.exec(statement.text)?.[1] ?? 0);
    if (wanted > 0) fetches.push(wanted);
    for (const end = Math.min(count, id + wanted); id < end;)
      statement.emit?.('row', rowOf(String((id += 1))));
    statement.callback?.();
    return Promise.resolve({ rows: statement.values?.[0]?.map((tid) => rowOf(tid.slice(1, -3))) ?? [] });
  };
  return { sql: { query } as unknown as pg.Client, fetches };
}

async function read(sql: pg.Client): Promise<string[]> {
  const column = (name: string, typeName: string): { name: string; typeName: string; typeOid: number } => ({
    name,
    typeName,
    typeOid: 25,
  });
  const reader = new SnapshotReader({
    sql,
    table: {
      oid: 1,
      name: 'public.outbox',
      sqlName: '"public"."outbox"',
      partitioned: false,
      primaryKey: [],
      layout: [],
      columns: [column('id', 'bigint'), column('key', 'text'), column('payload', 'text')],
    },
    outbox: outboxTable({ payload: 'payload' }),
    nullKey: 'reject',
    after: 'snapshot:start',
    completed: [],
    order: new SnapshotOrder('snapshot:start'),
    resumed: null,
  });
  const ids: string[] = [];
  for await (const events of reader.read()) {
    expect(events.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThanOrEqual(8 * MIB);
    ids.push(...events.map(({ id }) => id));
  }
  return ids;
}

it('fetches few rows at a time when they are large', async () => {
  const { sql, fetches } = session(300, MIB);
  expect(await read(sql)).toEqual(Array.from({ length: 300 }, (_, index) => String(index + 1)));
  expect(Math.max(...fetches)).toBeLessThanOrEqual(64);
  // The last fetch follows a short one, and finds nothing.
  expect(Math.max(...fetches.slice(1, -1))).toBeLessThanOrEqual(8);
});

it('fetches many rows at a time when they are small', async () => {
  const { sql, fetches } = session(5_000, 100);
  expect(await read(sql)).toHaveLength(5_000);
  expect(Math.max(...fetches)).toBe(1_000);
});
