import { describe, expect, test } from 'vitest';
import {
  formatJsonPath,
  outboxSchema,
  parseJsonPath,
  PRESETS,
  RowFields,
  tableKeyMapping,
  type FieldValue,
  type OutboxTable,
} from '../src/index.js';

const schema = outboxSchema({ name: 63, unit: 'bytes', qualifier: 'schema', columns: 9, keyColumns: 4 });
const outbox = (options: object): OutboxTable => schema.parse({ table: 't', id: 'id', key: 'k', ...options });
const fields = (options: object): RowFields =>
  new RowFields(outbox(options), (column) => (column === 'blob' ? 'bytes' : 'text'));
const hex = (bytes: string | Buffer): string => `0x${Buffer.from(bytes).toString('hex')}`;
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const shown = (value: FieldValue | undefined): string | null =>
  typeof value === 'string' ? value : (value?.describe('7', 't', 'p') ?? null);
const keyAt = (path: string, cell: string, column = 'doc'): string | null =>
  shown(fields({ key: { column, path } }).key[0]?.(cell));

describe('a JSON path', () => {
  test.each([
    ['$', []],
    ['a.b-c[0].d', ['a', 'b-c', 0, 'd']],
    ['[0]["x.y"]["\\""]', [0, 'x.y', '"']],
    ['["$type"].0', ['$type', '0']],
  ])('%s is parsed and printed', (text, path) => {
    expect(parseJsonPath(text)).toEqual(path);
    expect(formatJsonPath(path)).toBe(text);
  });

  test.each(['', 'a..b', 'a.', 'a[x]', 'a[-1]', '["a]', '["\\x"]'])('%j is refused', (path) => {
    expect(() => outbox({ key: { column: 'doc', path } })).toThrow(/must be a JSON path/);
  });
});

describe('a key at a path', () => {
  const envelope = String.raw`O:36:\"Symfony\\Component\\Messenger\\Envelope\":2:{s:9:\"\0E\0stamps\";a:0:{}s:10:\"\0E\0message\";O:6:\"App\\é\":1:{s:5:\"\0*\0id\";i:42;}}`;

  test.each([
    ['a.id', '{"a":{"id":"Zoë"}}', 'Zoë'],
    ['id', '{"id":42}', '42'],
    ['id', '{"id":9007199254740993}', '9007199254740993'],
    ['id', '{"id":1,"id":12345678901234567890.10}', '12345678901234567890.10'],
    ['a.id', JSON.stringify({ a: '{"id":9007199254740993}' }), '9007199254740993'],
    ['id', JSON.stringify('{"id":false}'), 'false'],
    ['[0].Body.id', JSON.stringify([{ Body: base64('{"id":"x"}') }]), 'x'],
    ['id', '---\n:id: 9007199254740993\n:at: !ruby/object:Time {}\n', '9007199254740993'],
    ['id', envelope, '42'],
    ['__class', envelope, String.raw`App\é`],
    ['command.ids[1]', JSON.stringify({ command: 'O:1:"J":1:{s:3:"ids";a:2:{i:0;N;i:1;s:2:"a;";}}' }), 'a;'],
    ['id', '{"other":1}', null],
    ['id', '{"id":null}', null],
    ['id', 'null', null],
    ['a.id', '{"a":"plain text"}', null],
    ['constructor.name', '{}', null],
    ['length', '[]', null],
  ])('%s in %s', (path, cell, expected) => {
    expect(keyAt(path, cell)).toBe(expected);
  });

  test('is read from bytes, also after a byte order mark or a binary header', () => {
    for (const prefix of [[], [0xef, 0xbb, 0xbf], [0xff, 0x7b, 9, 0, 0, 0]])
      expect(keyAt('id', hex(Buffer.concat([Buffer.from(prefix), Buffer.from('{"id":"é"}')])), 'blob')).toBe(
        'é',
      );
  });

  test.each(['{"secret":{"id":1}', 'secret', 'a:9:{s:6:"secret";', '{"id":{"secret":1}}'])(
    'is a fault that names the row and not the content of %s',
    (cell) => {
      expect(keyAt('id', cell)).toMatch(/^In the row 7 of t at p, the key doc\.id /);
      expect(keyAt('id', cell)).not.toContain('secret');
    },
  );

  test('follows nullKey when it is missing', () => {
    const mapped = fields({ key: { column: 'doc', path: 'id' } });
    expect(shown(mapped.fault('7', null, 'reject', null))).toContain('doc.id is missing or null');
    expect(mapped.fault('7', null, 'unordered', null)).toBeNull();
  });

  test('is part of the recorded key mapping, and a plain column is described as before', () => {
    const keys = ['k', { column: 'k' }, { column: 'k', as: 'uuid' }, ['a', { column: 'k', path: '$.b[0]' }]];
    expect(keys.map((key) => tableKeyMapping(outbox({ key })).description)).toEqual([
      'column k of t',
      'column k of t',
      'column k as uuid of t',
      'fields (a, k.b[0]) of t',
    ]);
  });
});

describe('a payload', () => {
  test('at a path keeps its digits, is unwrapped, and must exist', () => {
    const { payload } = fields({ payload: { column: 'doc', path: 'v' } });
    expect(payload('{"v":{"n":9007199254740993}}')).toBe('{"n":9007199254740993}');
    expect(payload(JSON.stringify({ v: '{"n":1}' }))).toBe('{"n":1}');
    expect(shown(payload('{}'))).toContain('the payload doc.v is missing');
  });

  test('in bytes is decoded on request only', () => {
    expect(fields({ payload: 'blob' }).payload(hex('{}'))).toBe(hex('{}'));
    expect(fields({ payload: 'blob', payloadFormat: 'text' }).payload(hex('{}'))).toBe(hex('{}'));
    expect(fields({ payload: 'blob', payloadFormat: 'json' }).payload(hex('{}'))).toBe('{}');
    expect(fields({ payload: 'blob', payloadFormat: 'json' }).payload('0xff')).toBe('0xff');
  });

  test('with auto is parsed only in rows that hold JSON', () => {
    const auto = fields({ payload: 'blob', payloadFormat: 'auto' });
    const texts = ['{"a":1}', '[x]'].map((text) => shown(auto.payload(hex(text))));
    expect(texts).toEqual(['{"a":1}', hex('[x]')]);
    expect(texts.map((text) => auto.payloadFormat(text))).toEqual(['json', 'bytes']);
  });
});

test('a binary key is shown as text on request, unless it is not UTF-8', () => {
  const blob = { column: 'blob', as: 'text' };
  const [read] = fields({ key: blob }).key;
  expect([hex('Zoë'), '0xff00', null].map((cell) => read?.(cell))).toEqual(['Zoë', '0xff00', null]);
  expect(() => outbox({ id: blob })).toThrow(/is for a key or type/);
});

test('16 bytes are shown as a UUID on request only', () => {
  const cell = '0x00112233445566778899aabbccddeeff';
  expect(fields({ id: 'blob' }).id(cell)).toBe(cell);
  expect(fields({ id: { column: 'blob', as: 'uuid' } }).id(cell)).toBe(
    '00112233-4455-6677-8899-aabbccddeeff',
  );
  expect(fields({ id: { column: 'blob', as: 'uuid' } }).id('0x00')).toBe('0x00');
});

test.each(Object.keys(PRESETS))('the preset %s needs at most a table and a key', (preset) => {
  expect(schema.parse({ preset, table: 't', key: 'k' }).payload).toBeTypeOf('string');
});

test("null removes a preset's headers", () => {
  expect(schema.parse({ preset: 'axon', headers: null }).headers).toBeUndefined();
});
