import type { OutboxEvent, RowFingerprint } from '@strandline/core';
import { checksumOf, referenceOf } from '@strandline/delivery';
import { mysql, type MysqlOptions } from '@strandline/mysql';
import { TestLog } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { outboxDatabase } from '../shared/mysql-database.js';

type Mapping = Partial<NonNullable<MysqlOptions['outbox']>> & Pick<MysqlOptions, 'foldKeys'>;

const COLUMNS = { k: 'varchar(20)', type: 'varchar(20)', payload: 'text' };
/** Row 4 has no key, there is no row 5, and row 6 is not asked for. */
const ROWS = String.raw`(1, '7', 'größe', '{"b":1.50,"a":"é\\n"}'), (2, '8', null, '[]'), (3, '9', 'paid', null),
  (4, null, 'paid', '1'), (6, '7', 'paid', '2'), (7, '7', null, null)`;
const IDS = ['7', '1', '2', '3', '4', '5'];

describe.each(['mysql', 'mariadb'] as const)('the fingerprints that %s computes', (kind) => {
  async function read(
    columns: Partial<typeof COLUMNS>,
    { foldKeys, ...mapping }: Mapping,
    rows = ROWS,
  ): Promise<Record<'computed' | 'ofEvents', ReadonlyMap<string, RowFingerprint> | undefined>> {
    await using db = await outboxDatabase(kind);
    const definitions = Object.entries({ ...COLUMNS, ...columns }).map((column) => column.join(' '));
    await db.pool.query(`create table t (id bigint primary key, ${definitions.join()}) charset utf8mb4`);
    await db.pool.query(`insert into t values ${rows}`);
    const outbox = { table: 't', id: 'id', key: 'k', type: 'type', payload: 'payload', ...mapping };
    const request = { pipeline: 'fingerprints', log: new TestLog(), signal: new AbortController().signal };
    const reader =
      (await mysql({ url: db.url, outbox, ...(foldKeys !== undefined && { foldKeys }) }).outbox?.(request)) ??
      expect.fail('no reader');
    try {
      const events = (await reader.read(IDS.map((id) => referenceOf(id, 'p', 1)))).filter(
        (event): event is OutboxEvent => event !== null && event.id !== '4',
      );
      return {
        computed: await reader.fingerprints?.(IDS),
        ofEvents: new Map(events.map((event) => [event.id, { key: event.key, checksum: checksumOf(event) }])),
      };
    } finally {
      await reader.close();
    }
  }

  test.each<[string, Partial<typeof COLUMNS>, Mapping, string?]>([
    ['text', {}, {}],
    ['JSON', { payload: 'json' }, {}],
    ['an integer key', { k: 'int unsigned' }, {}],
    ['padded and three-byte text', { k: 'char(9)', type: 'char(9) charset utf8mb3' }, {}],
    ['no content', {}, { type: undefined, payload: undefined } as never],
    ['keys of any characters', {}, {}, "(1, '', '', ''), (2, '1 😀 ', '😀', '\0'), (3, '\uFFFD', 'a', 'b')"],
  ])('are those of the events, with %s', async (_, columns, mapping, rows) => {
    const { computed, ofEvents } = await read(columns, mapping, rows);
    expect(computed?.size).toBeGreaterThan(2);
    expect(computed).toEqual(ofEvents);
  });

  test.each<[string, Partial<typeof COLUMNS>, Mapping]>([
    ['another charset', { type: 'varchar(20) charset latin1' }, {}],
    ['bytes', { payload: 'blob' }, {}],
    ['zeros in front', { k: 'int(4) zerofill' }, {}],
    ['folded keys', {}, { foldKeys: true }],
    ['a key of several parts', {}, { key: ['k', 'type'] }],
    ['a key function', {}, { key: () => 'a' }],
    ['a path to the key', {}, { key: { column: 'payload', path: ['a'] } }],
    ['a path to the type', {}, { type: { column: 'payload', path: ['a'] } }],
    ['a path to the payload', {}, { payload: { column: 'payload', path: ['a'] } }],
  ])('are left out with %s, where an event differs from its columns', async (_, columns, mapping) => {
    expect((await read(columns, mapping)).computed).toEqual(new Map());
  });
});
