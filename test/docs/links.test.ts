import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { relativeLinks, resolveLink, targetExists } from './links.js';
import { allPages, parsePage, readPage, repositoryFiles, root, type Page } from './pages.js';

/** A path of a page as comments, messages and alerts cite it. The tail of a URL or of a longer path does not match. */
const CITED_PAGE = /(?<![\w/.-])((?:docs|infra|test|packages|examples)\/[\w/.-]+\.md)(?:#([\w-]+))?/g;
const TEXT_FILE = /\.(md|tsx?|m?js|ya?ml|json|service|py|go)$|Dockerfile$/;

function brokenLinks(page: Page): string[] {
  return relativeLinks(page)
    .filter((href) => !targetExists(...resolveLink(page.file, href)))
    .map((href) => `${page.file}: ${href}`);
}

test('every relative link leads to a file, and every anchor to a heading', () => {
  expect(allPages().flatMap(brokenLinks)).toEqual([]);
});

test('the link check finds a missing file and a missing anchor, also in tables', () => {
  const text = '[a](installing.md#bundling) ![b](gone.png)\n\n| c |\n| - |\n| [d](installing.md#gone) |\n';
  expect(brokenLinks(parsePage('docs/example.md', text))).toEqual([
    'docs/example.md: gone.png',
    'docs/example.md: installing.md#gone',
  ]);
});

test('every page that source code, alerts and other pages cite by its path exists', () => {
  const citations = repositoryFiles()
    .filter((file) => TEXT_FILE.test(file) && !file.startsWith('test/docs/'))
    .flatMap((file) =>
      [...readFileSync(path.join(root, file), 'utf8').matchAll(CITED_PAGE)].map((match) => ({ file, match })),
    );
  expect(citations).not.toEqual([]);
  const broken = citations.filter(({ match: [, page = '', anchor] }) => !targetExists(page, anchor));
  expect(broken.map(({ file, match }) => `${file}: ${match[0]}`)).toEqual([]);
});

test('the index lists every page of the manual', () => {
  const index = readPage('docs/README.md');
  const listed = new Set([
    index.file,
    ...relativeLinks(index).map((href) => resolveLink(index.file, href)[0]),
  ]);
  expect(repositoryFiles('docs').filter((file) => file.endsWith('.md') && !listed.has(file))).toEqual([]);
});
