import { expect, test } from 'vitest';
import { canonicalJson, hasSpelling } from '../src/checksums/json-spellings.js';

function spellings(text: string | null): string[] {
  const all: string[] = [];
  hasSpelling(text, (spelling) => all.push(spelling) < 0);
  return all;
}

const ORDER =
  '{"items": [{"n": 2, "sku": "é/<"}, {"n": 1.50, "sku": "b"}], "total": 9007199254740993, "orderId": null}';
const WIDE = '{"b": 1, "c": 1, "d": 1, "e": 1, "f": 1, "aa": []}';

test.each([
  [
    'JSON.stringify',
    ORDER,
    '{"orderId":null,"total":9007199254740993,"items":[{"sku":"é/<","n":2},{"sku":"b","n":1.50}]}',
  ],
  ['json.dumps', '{"a": {}, "näme": "😀"}', '{"n\\u00e4me": "\\ud83d\\ude00", "a": {}}'],
  ['json_encode', '{"u": "é/"}', '{"u":"\\u00e9\\/"}'],
  ['Go', '{"h": "<é>"}', '{"h":"\\u003cé\\u003e"}'],
  [
    'two spaces',
    '{"a": [1, {"b": []}], "zz": true}',
    JSON.stringify({ zz: true, a: [1, { b: [] }] }, null, 2),
  ],
  ['four spaces', '{"a": [1], "zz": "x"}', JSON.stringify({ zz: 'x', a: [1] }, null, 4)],
  [
    'keys that JavaScript treats specially',
    '{"1": 1, "2": 2, "__proto__": 3}',
    '{"__proto__":3,"2":2,"1":1}',
  ],
  ['five keys', '{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}', '{"e": 5, "c": 3, "a": 1, "d": 4, "b": 2}'],
  ['many sorted keys', WIDE, '{"aa":[],"b":1,"c":1,"d":1,"e":1,"f":1}'],
])('finds the earlier text: %s', (_, stored, written) => {
  expect(spellings(stored)).toContain(written);
  expect(canonicalJson(stored)).toBe(canonicalJson(written));
});

test.each([
  ORDER,
  WIDE,
  '{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}',
  '"a\\\\\\"1,"',
  '[{"a": 1}, {"a": {"a": -1e-7}}]',
])('guesses only texts with the same value, and few: %s', (text) => {
  const all = spellings(text);
  expect(all.length).toBeGreaterThan(0);
  expect(all.length).toBeLessThanOrEqual(256);
  for (const spelling of all) expect(JSON.parse(spelling)).toEqual(JSON.parse(text));
});

test.each([null, '', 'text', '{"a": 01}', '{1: 2}', '['.repeat(5_000) + ']'.repeat(5_000)])(
  'leaves alone what is not JSON, or is too deep: %#',
  (text) => {
    expect([spellings(text), canonicalJson(text)]).toEqual([[], text]);
  },
);

test('the canonical text ignores what jsonb changes, and no more', () => {
  expect(canonicalJson('{"b":0,"b":1e2,"a":"\\u0041"}')).toBe(canonicalJson('{"a": "A", "b": 100}'));
  const different = ['9007199254740993', '9007199254740992', '"1"', '1', '[1,2]', '[2,1]', 'null', '"null"'];
  expect(new Set(different.map(canonicalJson)).size).toBe(different.length);
});
