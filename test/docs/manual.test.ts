import { expect, test } from 'vitest';
import { allPages, readPage } from './pages.js';

const manual = allPages().filter(({ file }) => file.startsWith('docs/'));

/** As `wc -w` counts them. */
function wordsOf(texts: readonly string[]): number {
  return texts.flatMap((text) => text.match(/\S+/g) ?? []).length;
}

test('the hand-written manual has at most 45,000 words', () => {
  const written = manual.filter(({ text }) => !text.includes('<!-- Generated'));
  expect(written.map(({ file }) => file)).toContain('docs/guides/operating.md');
  expect(wordsOf(written.map(({ text }) => text))).toBeLessThanOrEqual(45_000);
});

test('a first effect needs at most 1,500 words of reading', () => {
  const [example = ''] = readPage('README.md').text.split('\n## Promises');
  expect(example).toContain('handle: inbox(');
  expect(wordsOf([example, readPage('docs/installing.md').text])).toBeLessThanOrEqual(1_500);
});

test('only the upgrade page speaks of earlier releases', () => {
  // The lookbehind for `typeorm` spares that library's 0.3.0 in the table of ORMs.
  const earlier = /(?<![\d.]|`typeorm` *\| )0\.[1-7]\.0(?!\.?\d)|\b(?:earlier|older) releases?\b/i;
  const pages = manual.filter(({ text }) => earlier.test(text));
  expect(pages.map(({ file }) => file)).toEqual(['docs/reference/upgrading.md']);
});
