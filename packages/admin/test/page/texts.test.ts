import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { changesBetween } from '../../page/text/changes.ts';
import { formatJson, looksLikeJson } from '../../page/text/json-layout.ts';
import { bytes, percent, rate } from '../../page/text/numbers.ts';
import { ago, due, seconds, span } from '../../page/text/times.ts';
import { visible, visibleRuns } from '../../page/text/visible.ts';

describe('untrusted text', () => {
  test.each([
    ['order 42', 'order 42'],
    ['a\u202Eb', 'a\\u202eb'],
    ['a\u0000b', 'a\\u0000b'],
    ['zero\u200Bwidth', 'zero\\u200bwidth'],
    ['no-break\u00A0space', 'no-break\\u00a0space'],
    ['half \uD83D', 'half \\ud83d'],
    ['tag \u{E0041}', 'tag \\u{e0041}'],
    ['filler \u3164', 'filler \\u3164'],
    ['two\nlines', 'two\\nlines'],
    ['whole 😀', 'whole 😀'],
  ])('%j is shown as %s', (text, shown) => {
    expect(visible(text)).toBe(shown);
  });

  test('different texts never look the same', async () => {
    await fc.assert(
      fc.property(
        fc.string({ unit: 'binary', maxLength: 20 }),
        fc.string({ unit: 'binary', maxLength: 20 }),
        (a, b) => {
          // A literal backslash and code looks the same as the escaped character. That ambiguity is accepted.
          fc.pre(a !== b && !a.includes('\\') && !b.includes('\\'));
          const shown = (text: string): string =>
            visibleRuns(text)
              .map((part) => part.text)
              .join('');
          expect(shown(a)).not.toBe(shown(b));
        },
      ),
    );
  });

  test('is truncated, and its length is shown', () => {
    expect(visible('x'.repeat(300), 5)).toBe('xxxxx… (300 characters)');
  });
});

describe('a formatted payload', () => {
  test('gets line breaks', () => {
    expect(formatJson('{"a":1,"b":[true,{}],"c":[]}')).toBe(
      ['{', '  "a": 1,', '  "b": [', '    true,', '    {}', '  ],', '  "c": []', '}'].join('\n'),
    );
  });

  test('keeps large numbers, duplicate names and escapes unchanged', () => {
    const text = '{"n":12345678901234567890.10,"n":1e400,"s":"a\\u0041 \\" , : {"}';
    expect(formatJson(text).replaceAll(/\n\s*/g, '').replaceAll('": ', '":')).toBe(text);
  });

  test('parses to the same value as the original', async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => {
        expect(JSON.parse(formatJson(text))).toEqual(JSON.parse(text));
      }),
    );
  });

  test('is formatted as far as possible if it is truncated or invalid', () => {
    expect(formatJson('{"a":[1,"x')).toContain('"x');
    expect(formatJson(']]]}')).toContain(']');
    expect(looksLikeJson('  {"a":1}')).toBe(true);
    expect(looksLikeJson('plain')).toBe(false);
  });
});

test('errors are diffed by word, and long errors as a whole', () => {
  expect(changesBetween('attempt 1 failed', 'attempt 2 failed')).toEqual([
    { text: 'attempt ', kind: 'same' },
    { text: '1', kind: 'removed' },
    { text: '2', kind: 'added' },
    { text: ' failed', kind: 'same' },
  ]);
  expect(changesBetween('host timed out', 'host returned 503')).toEqual([
    { text: 'host ', kind: 'same' },
    { text: 'timed out', kind: 'removed' },
    { text: 'returned 503', kind: 'added' },
  ]);
  expect(changesBetween('a', 'a')).toEqual([{ text: 'a', kind: 'same' }]);
  expect(changesBetween('x'.repeat(5_000), 'y').map(({ kind }) => kind)).toEqual(['removed', 'added']);
});

test.each([
  [0, '0 ms'],
  [0.534, '0.53 ms'],
  [999, '1000 ms'],
  [4_260, '4.2 s'],
  [59_900, '59 s'],
  [61_000, '1 min 1 s'],
  [12_000_000, '3 h 20 min'],
  [200_000_000, '2 d 7 h'],
  [null, '–'],
])('a duration of %s ms is formatted as %s', (milliseconds, formatted) => {
  expect(span(milliseconds)).toBe(formatted);
});

test('formats relative times, sizes, rates and percentages', () => {
  const now = Date.parse('2026-05-01T12:00:00Z');
  expect(ago('2026-05-01T11:59:00Z', now)).toBe('1 min ago');
  expect(ago('2026-05-01T12:00:09Z', now)).toBe('in 9.0 s');
  expect(ago('no time', now)).toBe('no time');
  expect(due('2026-05-01T12:00:09Z', now)).toBe('in 9.0 s');
  expect(due('2026-05-01T11:59:00Z', now)).toBe('now');
  expect(due(null, now)).toBe('–');
  expect(seconds(0.0005)).toBe('0.5 ms');
  expect([bytes(999), bytes(1_500), bytes(12_345_678), bytes(null)]).toEqual([
    '999 B',
    '1.5 kB',
    '12 MB',
    '–',
  ]);
  expect([rate(0.25), rate(1_234), percent(0.994)]).toEqual(['0.3', '1,234', '99 %']);
});
