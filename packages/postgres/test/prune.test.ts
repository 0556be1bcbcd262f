import type { Offset } from '@strandline/core';
import type pg from 'pg';
import { describe, expect, it } from 'vitest';
import { pipelinesBehind, relationOf, slotsBehind } from '../src/prune/held-back.js';
import { reachableEnd } from '../src/prune/log-end.js';
import { upperBound } from '../src/prune/partitions.js';
import { ageTest } from '../src/prune/row-time.js';
import { Rows } from '../src/prune/rows.js';

const server = { system: '7', database: 'shop' };
const identity = {
  source: 'postgres',
  ...server,
  table: 'public.outbox',
  tableOid: '16384',
  slot: 's',
  timeline: '1',
};
const tables = {
  names: new Set(['public.outbox', 'public.outbox_old']),
  oids: new Set(['16384', '16390']),
};
const here = { ...server, tables };

describe('whether an offset belongs to this outbox', () => {
  it.each([
    ['the same table', identity, 'reads'],
    ['under a former name', { ...identity, table: 'public.events' }, 'reads'],
    ['recreated with the same name', { ...identity, tableOid: '2' }, 'reads'],
    ['a partition of it', { ...identity, table: 'public.outbox_old', tableOid: '16390' }, 'reads'],
    ['that partition under a former name', { ...identity, table: 'public.o', tableOid: '16390' }, 'reads'],
    ['another table', { ...identity, table: 'public.events', tableOid: '2' }, 'other'],
    ['no table', { ...identity, table: '', tableOid: '' }, 'other'],
    ['another server', { ...identity, system: '8' }, 'other'],
    ['another database', { ...identity, database: 'bank' }, 'other'],
    ['a MySQL source', { source: 'mysql', table: 'shop.outbox' }, 'other'],
    [
      'saved by an older release',
      { source: 'postgres', system: '7', database: 'shop', slot: 's' },
      'unknown',
    ],
    ['an empty identity', {}, 'unknown'],
  ])('%s', (_, saved, expected) => {
    expect(relationOf(saved as Record<string, string>, here)).toBe(expected);
  });
});

describe('whether a pipeline has settled everything before 0/100', () => {
  const now = { end: 0x200n, timeline: 1, serverStart: '2026-01-01T00:00:00.000000Z' };
  const at = (watermark: string, change = {}): Offset => ({
    identity: { ...identity, ...change },
    watermark,
    completed: [],
    epoch: 1,
    revision: 1,
    savedAt: '',
  });
  it.each([
    ['yes, at that position', at('0/100:0'), null],
    ['yes, inside a transaction that commits there', at('0/100:1'), null],
    ['yes, past that position', at('0/1FF:3'), null],
    ['no, inside a transaction that commits earlier', at('0/FF:9'), 'it has not reached 0/100:0'],
    ['no, in the start snapshot', at('snapshot:["9"]'), 'snapshot is not finished'],
    ['no, before the first row of the snapshot', at('snapshot:start'), 'snapshot is not finished'],
    ['no, past the end of the WAL', at('0/201:0'), 'past the end of the WAL'],
    ['no, if the server has restarted since', at('0/150:0', { serverStart: 'earlier' }), 'server restarted'],
    ['no, on another timeline', at('0/150:0', { timeline: '2' }), 'timeline 2'],
    ['no, if the offset names no table', at('0/150:0', { table: undefined }), 'does not name its table'],
  ])('%s', (_, offset, expected) => {
    const [held] = pipelinesBehind('0/100:0', [{ pipeline: 'p', offset }], now);
    if (expected === null) expect(held).toBeUndefined();
    else expect(held).toMatchObject({ who: 'pipeline p', why: expect.stringContaining(expected) as string });
  });

  it('another slot holds pruning back unless it is valid and has confirmed that position', () => {
    const slot = { name: 'd', confirmed: 0x100n, lost: false };
    expect(slotsBehind('0/100:0', [slot])).toEqual([]);
    expect(slotsBehind('0/100:0', [{ ...slot, confirmed: 0xffn }])[0]).toMatchObject({
      who: 'slot d',
      at: '0/FF',
    });
    expect(slotsBehind('0/100:0', [{ ...slot, confirmed: null }]).length).toBe(1);
    expect(slotsBehind('0/100:0', [{ ...slot, lost: true }])[0]?.why).toContain('invalidated');
  });
});

describe('a query for old rows that times out', () => {
  const table = {
    oid: 1,
    name: 'public.outbox',
    sqlName: '"public"."outbox"',
    partitioned: false,
    layout: [],
    primaryKey: [],
    columns: [{ name: 'created_at', typeOid: 1184, typeName: 'timestamp with time zone' }],
  };
  const age = ageTest({ createdAt: null, keep: 1 }, table, []);
  const query = ({ callback }: { callback: (error: Error) => void }): void => {
    callback(Object.assign(new Error('canceling statement'), { code: '57014' }));
  };
  const sql = { query } as unknown as pg.Client;
  it.each([
    [false, 'create index concurrently on "public"."outbox" ("created_at");'],
    [true, 'vacuum "public"."outbox";'],
  ])('suggests a remedy; with an index: %s', async (byAge, remedy) => {
    const rows = new Rows({
      sql,
      table,
      key: [{ name: 'id', type: 'bigint' }],
      id: 'id',
      idOf: String,
      age,
      byAge,
    });
    await expect(byAge ? rows.byAge(5, 10) : rows.byKey(5, null, 10)).rejects.toMatchObject({
      code: 'PG_PRUNE_SLOW',
      remedy: expect.stringContaining(remedy) as string,
    });
  });
});

it.each([
  ['after a page header', 0x2018n, 0x2000n],
  ['after a segment header', 0x1000028n, 0x1000000n],
  ['at the start of a page', 0x2000n, 0x2000n],
  ['after a continued record', 0x2028n, 0x2000n],
  ['after a record', 0x2030n, 0x2030n],
])('the end of the log %s', (_, inserted, end) => {
  expect(reachableEnd(inserted)).toBe(end);
});

it.each([
  ["FOR VALUES FROM ('2026-01-01 00:00:00+00') TO ('2026-02-01 00:00:00+00')", '2026-02-01 00:00:00+00'],
  ["FOR VALUES FROM (MINVALUE) TO ('100')", '100'],
  ["FOR VALUES FROM ('100') TO (MAXVALUE)", null],
  ["FOR VALUES FROM ('1', 2) TO ('3', 4)", null],
  ['DEFAULT', null],
])('the upper bound of %s', (bound, expected) => {
  expect(upperBound(bound)).toBe(expected);
});
