import { remedyOf } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { withoutOwners } from '../src/catalog/binlog.js';
import { WHOLE } from '../src/position/position.js';
import { fileOf, notSettled, relationOf } from '../src/prune/held-back.js';
import { upperBound } from '../src/prune/partitions.js';
import { literalOf, textOf } from '../src/prune/row-key.js';

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562';
const B = '4e11fa47-71ca-11e1-9e33-c80aa9429562';
const identity = { source: 'mysql', flavour: 'mysql', server: A, table: 'shop.outbox' };
const onMysql = { flavour: 'mysql', server: A, table: 'shop.outbox', gtids: true } as const;
const onMariadb = { ...onMysql, flavour: 'mariadb' } as const;
const withoutGtids = { ...onMysql, gtids: false };

function point(executed: string, file = 'binlog.000002', offset = 100): Parameters<typeof notSettled>[0] {
  return { at: { file, offset }, executed };
}

describe('whether an offset belongs to this outbox', () => {
  it.each([
    ['the same table', {}, onMysql, 'reads'],
    ['the same name in another case', { table: 'Shop.Outbox' }, onMysql, 'reads'],
    ['read from a replica', { server: B }, onMysql, 'reads'],
    ['on another server, without GTIDs', { server: B }, withoutGtids, 'other'],
    ['another table', { table: 'shop.events' }, onMysql, 'other'],
    ['a MariaDB server', { flavour: 'mariadb' }, onMysql, 'other'],
    ['a Postgres source', { source: 'postgres' }, onMysql, 'other'],
  ])('%s', (_, change, here, expected) => {
    expect(relationOf({ ...identity, ...change }, here)).toBe(expected);
  });

  it('is unknown if the offset names no table', () => {
    expect(relationOf({}, onMysql)).toBe('unknown');
    expect(relationOf({ source: 'mysql' }, onMysql)).toBe('unknown');
  });
});

describe('whether a pipeline has settled everything before the end', () => {
  const at = (ordinal: number, gtid: string, executed: string, server = A): string =>
    `${server};binlog.000002:50:7;${String(ordinal)};${gtid};${executed};`;
  it.each([
    ['yes, after the last transaction', onMysql, at(WHOLE, `${A}:10`, `${A}:1-9`), null],
    ['no, inside the last transaction', onMysql, at(1, `${A}:10`, `${A}:1-9`), 'has not reached'],
    ['yes, inside the next transaction', onMysql, at(1, `${A}:11`, `${A}:1-10`), null],
    ['no, with a gap in its GTID set', onMysql, at(WHOLE, `${A}:10`, `${A}:1-8`), 'has not reached'],
    [
      'no, past the end of the binlog',
      onMysql,
      at(WHOLE, `${A}:13`, `${A}:1-12`),
      'past the end of the binlog',
    ],
    ['no, in the start snapshot', onMysql, 'snapshot:start', 'snapshot is not finished'],
    ['yes, on a replica', onMysql, at(WHOLE, `${A}:10`, `${A}:1-9`, B), null],
    ['no, on a lagging replica', onMysql, at(WHOLE, `${A}:9`, `${A}:1-8`, B), 'has not reached'],
    ['yes, on an unrelated server', onMysql, at(1, `${B}:2`, `${B}:1`, B), null],
    ['no, on another server without GTIDs', onMysql, at(0, '', '', B), 'has not reached'],
    [
      'no, behind on a former primary of the same domain',
      onMariadb,
      at(WHOLE, '0-9-8', '0-9-7', B),
      'has not reached',
    ],
    [
      'no, ahead of a server of the same domain',
      onMariadb,
      at(WHOLE, '0-9-12', '0-9-11', B),
      'past the end of the binlog',
    ],
    ['yes, in another domain', onMariadb, at(WHOLE, '7-1-8', '7-1-7', B), null],
    ['yes, after the last transaction on MariaDB', onMariadb, at(WHOLE, '0-1-10', '0-1-9'), null],
    ['no, inside the last transaction on MariaDB', onMariadb, at(1, '0-1-10', '0-1-9'), 'has not reached'],
    ['yes, at the end without GTIDs', withoutGtids, `${A};binlog.000002:100;0;;;`, null],
    [
      'no, before the end without GTIDs',
      withoutGtids,
      `${A};binlog.000002:99;${String(WHOLE)};;;`,
      'has not reached',
    ],
    [
      'no, past the end without GTIDs',
      withoutGtids,
      `${A};binlog.000003:4;0;;;`,
      'past the end of the binlog',
    ],
  ])('%s', (_, here, watermark, expected) => {
    const server = watermark.startsWith(B) ? B : A;
    const executed = here.flavour === 'mariadb' ? ['0-1-10', '0-1-11'] : [`${A}:1-10`, `${A}:1-12`];
    const [end, now] = here.gtids
      ? executed.map((one) => point(one))
      : [point(''), point('', 'binlog.000002', 150)];
    const why = notSettled(
      end ?? point(''),
      { identity: { ...identity, server }, watermark },
      here,
      now ?? point(''),
      false,
    );
    if (expected === null) expect(why).toBeNull();
    else expect(why).toContain(expected);
  });

  it('a pipeline of another topology holds pruning back only if it is named', () => {
    const offset = { identity: { ...identity, server: B }, watermark: at(WHOLE, `${B}:2`, `${B}:1`, B) };
    const now = point(`${A}:1-12`);
    expect(notSettled(now, offset, onMysql, now, false)).toBeNull();
    expect(remedyOf(notSettled(now, offset, onMysql, now, true) ?? '').remedy).toMatch(
      /another replication topology.*verify --repair/,
    );
  });

  it('fileOf returns the binlog file only for a position on this server', () => {
    expect(fileOf(at(1, `${A}:1`, ''), A)).toEqual({ file: 'binlog.000002', begun: 7 });
    expect(fileOf(at(1, `${A}:1`, '', B), A)).toBeNull();
    expect(fileOf('snapshot:start', A)).toBeNull();
  });
});

it.each([
  ['', ''],
  [`${A}:23#7`, `${A}:23`],
  [`${A}:23#7:24#9,\n${B}:tag:1#12`, `${A}:23:24,${B}:tag:1`],
])('strips the thread ids from gtid_owned: %s', (owned, expected) => {
  expect(withoutOwners(owned)).toBe(expected);
});

it.each([
  ['RANGE COLUMNS', '`created_at`', "'2026-01-01'", Date.UTC(2026, 0, 1)],
  ['RANGE COLUMNS', '`created_at`', "'2026-01-01 06:00:00'", Date.UTC(2026, 0, 1, 6)],
  ['RANGE', 'to_days(`created_at`)', '739982', Date.UTC(2026, 0, 1)],
  ['RANGE', 'unix_timestamp(`created_at`)', '1767225600', Date.UTC(2026, 0, 1)],
  ['RANGE', '`created_at`', '1767225600000', Date.UTC(2026, 0, 1)],
  ['RANGE', '`created_at`', 'MAXVALUE', null],
  ['RANGE', '`id`', '5', null],
  ['RANGE', 'year(`created_at`)', '2026', null],
  ['HASH', '`created_at`', null, null],
])('the upper bound of %s %s %s', (method, expression, bound, expected) => {
  expect(upperBound({ method, expression, bound }, 'created_at')).toBe(expected);
});

it.each([
  ['bigint unsigned', Buffer.from('18446744073709551615'), '18446744073709551615'],
  ['varchar(9)', Buffer.from("it's"), "'it''s'"],
  ['binary(2)', Buffer.from([0, 255]), "X'00ff'"],
  ['int', Buffer.from('1 or 1'), "'1 or 1'"],
])('a key of the type %s in SQL', (type, bytes, expected) => {
  expect(literalOf(textOf(bytes, type), type)).toBe(expected);
});
