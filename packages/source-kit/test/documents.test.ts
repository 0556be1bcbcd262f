import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { ColumnReader, parseJsonPath, type FieldValue } from '../src/index.js';

const field = (path: string) => ({ column: 'doc', path: parseJsonPath(path) ?? [] });
const shown = (value: FieldValue): string | null =>
  typeof value === 'string' || value === null ? value : `fault: ${value.describe('7', 't', 'p')}`;
const keyAt = (path: string, cell: string, role: 'id' | 'key' = 'key'): string | null =>
  shown(new ColumnReader(false).scalar(field(path), role)(cell));
const payloadAt = (path: string, cell: string): string | null =>
  shown(new ColumnReader(false).json(field(path), 'payload')(cell));
const lines = (count: number, line: (index: number) => string): string =>
  Array.from({ length: count }, (_, index) => line(index)).join('');
const phpString = (text: string): string => `s:${String(Buffer.byteLength(text))}:"${text}";`;

/** Lines of a name, a document, and the JSON of what the language reads back. The script beside each file writes it. */
function fixture(name: string): [string, string, string][] {
  const text = readFileSync(new URL(`fixtures/${name}.jsonl`, import.meta.url), 'utf8');
  return text
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as [string, string, string]);
}

describe('YAML', () => {
  test.each(fixture('ruby-yaml'))('means what it means in Ruby: %s', (_, yaml, json) => {
    expect(JSON.parse(payloadAt('$', yaml) ?? '')).toEqual(JSON.parse(json));
  });

  test.each([
    ['12e45678', '12e45678'],
    ['-10000000000000000000000000000000000000001', '-10000000000000000000000000000000000000001'],
    ['1.0', '1'],
    ['1.0e+20', '100000000000000000000'],
    ['.inf', 'Infinity'],
    [':paid', ':paid'],
    ['2024-01-31 10:00:00.000000000 Z', '2024-01-31 10:00:00.000000000 Z'],
    ['!binary |-\n  /wD+', '/wD+'],
    ['!ruby/object:BigDecimal 9:0.1e1000000', '0.1e1000000'],
    ['"a\u2028b"', 'a\u2028b'],
  ])('gives %j the key %j', (yaml, key) => {
    expect(keyAt('id', `---\n:id: ${yaml}\n`)).toBe(key);
  });

  test('has a hash with instance variables at the released path too', () => {
    const yaml = '--- !ruby/hash-with-ivars:Params\nivars:\n  :@permitted: true\nelements:\n  id: 7\n';
    expect([keyAt('id', yaml), keyAt('elements.id', yaml)]).toEqual(['7', '7']);
  });

  test('refuses only the fields that include two different values of one name', () => {
    const yaml = '---\n:id: 7\nid: 7\nitem:\n  :sku: a\n  sku: b\n';
    expect(keyAt('id', yaml)).toBe('7');
    expect(keyAt('item.sku', yaml)).toContain('has two keys that are the same name in JSON');
    expect(payloadAt('$', yaml)).toContain('has two keys that are the same name in JSON');
  });

  test.each(['---\nid: [secret\n', '---\nid: *secret\n', '---\nid: 1\n---\nid: secret\n'])(
    'is reported as malformed without its content: %j',
    (yaml) => {
      expect(keyAt('id', yaml)).toBe(
        'fault: In the row 7 of t at p, the key doc.id cannot be read because doc holds malformed YAML.',
      );
    },
  );

  test('is refused before its entries can exhaust the heap', () => {
    expect(keyAt('id', `---\n${'- :a: 1\n'.repeat(500_001)}`)).toContain('is too large');
  });

  test('is not seen in text that merely starts with dashes', () => {
    expect(payloadAt('v', '{"v":"----note: hello"}')).toBe('"----note: hello"');
  });
});

describe("PHP's serialize", () => {
  test.each(fixture('php-serialized'))('means what it means in PHP: %s', (_, base64, json) => {
    expect(JSON.parse(payloadAt('$', base64) ?? '')).toEqual(JSON.parse(json));
  });

  test('keeps the text of numbers', () => {
    const php = 'a:2:{i:0;i:9223372036854775807;i:1;d:1.0E+15;}';
    expect([keyAt('[0]', php), keyAt('[1]', php)]).toEqual(['9223372036854775807', '1.0E+15']);
    expect(payloadAt('$', php)).toBe('[9223372036854775807,1.0E+15]');
  });

  test("gives a name to the class's own property, in the order of any PHP version", () => {
    const [own, inherited] = [`${phpString('\0B\0id')}i:1;`, `${phpString('\0A\0id')}i:2;`];
    for (const properties of [own + inherited, inherited + own])
      expect(JSON.parse(payloadAt('$', `O:1:"B":3:{${properties}s:7:"__class";i:3;}`) ?? '')).toEqual({
        __class: 'B',
        id: 1,
        'A::id': 2,
        'B::__class': 3,
      });
  });

  test("does not guess the target of a reference after a class's own format", () => {
    const php = 'a:5:{i:0;O:1:"A":0:{}i:1;C:1:"C":5:{x:N;y}i:2;O:1:"B":0:{}i:3;r:2;i:4;r:5;}';
    expect(keyAt('[3].__class', php)).toBe('A');
    expect(keyAt('[4].__class', php)).toContain('has a PHP reference that cannot be resolved');
  });

  test.each(['a:1:{i:0;s:1:"ab";}', 'a:1:{i:0;b:2;}', 'a:1:{i:0;r:9;}', 'a:1:{N;N;}', 'a:1:{i:0;i:1;}more'])(
    'is reported as malformed: %s',
    (php) => {
      expect(keyAt('[0]', php)).toContain('doc holds a malformed serialized PHP value');
    },
  );
});

describe('JSON', () => {
  test.each([
    ['1.0', '1'],
    ['1e2', '100'],
    ['-0', '0'],
    ['1.50', '1.50'],
    ['1000000000000000', '1000000000000000'],
    ['1.00000000000000000001', '1.00000000000000000001'],
    ['1e-400', '1e-400'],
    ['1e400', '1e400'],
  ])('gives %s the key %s, and keeps its text in an id and a payload', (number, key) => {
    const json = `{"a":"1.0\\\\","b":"\\"2.0","id":${number},"c":[0.10,7]}`;
    expect([keyAt('id', json), keyAt('id', json, 'id'), payloadAt('$', json)]).toEqual([key, number, json]);
  });

  test('treats __proto__ and toJSON as ordinary names', () => {
    const json = '{"__proto__":{"id":1.0},"toJSON":1,"n":{"__proto__":2.0}}';
    expect([keyAt('__proto__.id', json), keyAt('id', json), payloadAt('$', json)]).toEqual(['1', null, json]);
  });

  test.each(['01.0', '1.', '1.0.0', '-', '1e'])('does not accept the number %s', (number) => {
    expect(keyAt('id', `{"id":1.0,"n":${number}}`)).toContain('does not hold a JSON object');
  });
});

describe('nesting', () => {
  const arrays = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);
  const formats: Record<string, (depth: number) => string> = {
    JSON: (depth) => `${'{"a":'.repeat(depth)}1.0${'}'.repeat(depth)}`,
    'flow YAML': (depth) => `--- ${arrays(depth)}`,
    'YAML lists': (depth) => `---\n${'- '.repeat(depth)}a`,
    PHP: (depth) => `${'a:1:{i:0;'.repeat(depth)}N;${'}'.repeat(depth)}`,
    'a JSON string in base64': (depth) => btoa(JSON.stringify(arrays(depth))),
  };

  test.each(Object.entries(formats))(
    'of %s may be 1,000 levels, and far more is a fault of the row',
    (_, nested) => {
      expect(payloadAt('$', nested(1_000))).toMatch(/^[[{]/);
      expect(payloadAt('$', nested(100_000))).toMatch(
        /^fault: In the row 7 .* is too large or too deeply nested/,
      );
    },
  );

  test('endless wrapping in YAML strings is refused', () => {
    expect(payloadAt('$', `${'--- '.repeat(10_001)}"[]"`)).toMatch(/^fault: /);
  });

  test('has no limit in a payload without a path', () => {
    const deep = arrays(100_000);
    expect(new ColumnReader(true).auto()(`0x${Buffer.from(deep).toString('hex')}`)).toBe(deep);
  });
});

describe('shared values', () => {
  test.each([
    '--- &1\n:id: 7\n:line:\n  :order: *1\n',
    'O:1:"O":2:{s:2:"id";i:7;s:4:"line";O:1:"L":1:{s:5:"order";r:1;}}',
  ])('in a cycle affect only the fields that include it: %j', (cell) => {
    expect([keyAt('id', cell), keyAt('line.order.id', cell)]).toEqual(['7', '7']);
    expect(payloadAt('$', cell)).toContain('doc has a cycle of references');
  });

  test('in a PHP array that contains itself are a cycle', () => {
    expect(payloadAt('$', 'a:1:{i:0;a:1:{i:0;R:2;}}')).toContain('doc has a cycle of references');
  });

  const long = 'x'.repeat(10_000);
  const reference = (level: number): string => `R:${String(level + 3)};`;
  test.each(
    Object.entries({
      aliases: `---\n- 7\n- &0 ${long}\n${lines(60, (n) => `- &${String(n + 1)} [*${String(n)}, *${String(n)}]\n`)}`,
      references: `a:62:{i:0;i:7;i:1;${phpString(long)}${lines(60, (n) => `i:${String(n + 2)};a:2:{i:0;${reference(n)}i:1;${reference(n)}}`)}}`,
    }),
  )('cannot grow exponentially through %s', (_, cell) => {
    expect(keyAt('[0]', cell)).toBe('7');
    expect(payloadAt('$', cell)).toContain('doc is too large');
  });

  test.each(
    Object.entries({
      'keys inside keys': `---\n${'? '.repeat(200)}a\n`,
      'merge keys': `---\n- &a {${lines(1_000, (n) => `k${String(n)},`)}}\n- <<: [${'*a,'.repeat(10_000)}]\n`,
    }),
  )('cannot multiply the work through %s', (_, cell) => {
    expect(keyAt('id', cell)).toMatch(/^fault: /);
  });
});

// At these sizes a quadratic reader needs minutes or hours.
describe('reading is linear', () => {
  const SIZE = 2_000_000;

  test.each(
    Object.entries({
      newlines: '\n',
      spaces: ' ',
      padding: '=',
      backslashes: '\\',
      quotes: '"',
      digits: '0',
    }),
  )('in the %s of a string', (_, character) => {
    const text = `abc${character.repeat(SIZE / 2)}!`;
    expect(payloadAt('v', JSON.stringify({ v: text })) === JSON.stringify(text)).toBe(true);
  });

  test.each(
    Object.entries({
      integer: '7'.repeat(SIZE),
      'near integer': `${'7_'.repeat(SIZE / 20)}${'7'.repeat(SIZE)}x`,
      hexadecimal: `0x${'f'.repeat(SIZE)}`,
      text: `a${' '.repeat(SIZE)}b`,
    }),
  )('in the length of a YAML %s', (_, scalar) => {
    expect(keyAt('id', `---\nid: ${scalar}\n`) === scalar).toBe(true);
  });

  test('in the digits of a JSON number', () => {
    const number = `1.${'0'.repeat(SIZE)}1`;
    expect(keyAt('id', `{"id":${number}}`) === number).toBe(true);
  });

  test('in the number of YAML keys and aliases', () => {
    const yaml = `---\n${lines(50_000, (n) => `:a${String(n)}: &${String(n)} ${String(n)}\n:b${String(n)}: *${String(n)}\n`)}`;
    expect(keyAt('b49999', yaml)).toBe('49999');
  });
});
