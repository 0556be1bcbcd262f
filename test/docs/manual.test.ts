import { expect, test } from 'vitest';
import { relativeLinks, resolveLink } from './links.js';
import { allPages, parsePage, readPage, type Page } from './pages.js';

/** Code counts, and the bars of a table do not. */
function wordsOf(pages: readonly Page[]): number {
  return pages.flatMap(({ text }) => text.split(/\s+/)).filter((word) => /\w/.test(word)).length;
}

test('the short path does not grow beyond 7,100 words', () => {
  const index = readPage('docs/README.md');
  const section = parsePage(index.file, /^## The short path$[^]*?^## /m.exec(index.text)?.[0] ?? '');
  const files = ['README.md', ...relativeLinks(section).map((href) => resolveLink(index.file, href)[0])];
  expect(files).toContain('docs/guides/operating.md');
  expect(wordsOf(files.map(readPage))).toBeLessThanOrEqual(7_100);
});

test('only the upgrade page speaks of earlier releases', () => {
  // The lookbehind for `typeorm` spares that library's 0.3.0 in the table of ORMs.
  const earlier = /(?<![\d.]|`typeorm` *\| )0\.[1-3]\.0(?!\.?\d)|\b(?:earlier|older) releases?\b/i;
  const pages = allPages().filter(({ file, text }) => file.startsWith('docs/') && earlier.test(text));
  expect(pages.map(({ file }) => file)).toEqual(['docs/reference/upgrading.md']);
});

test('every guide opens with an example, and shows its output', () => {
  const guides = allPages().filter(({ file }) => file.startsWith('docs/guides/'));
  const without = guides.filter(({ text }) => !/^Example\b[^]*^```text$/m.test(text.split(/^## /m)[1] ?? ''));
  expect(guides).not.toEqual([]);
  expect(without.map(({ file }) => file)).toEqual([]);
});
