import { existsSync } from 'node:fs';
import path from 'node:path';
import Slugger from 'github-slugger';
import { readPage, root, type Page } from './pages.js';

/** The page's links and images, without those to other sites. */
export function relativeLinks(page: Page): string[] {
  return page.tokens
    .filter((token) => token.type === 'link' || token.type === 'image')
    .map(({ href }) => href)
    .filter((href) => !/^[a-z]+:/.test(href));
}

/** The target of a link as `[file, anchor]`, where the file is relative to the repository. */
export function resolveLink(from: string, href: string): [string, string | undefined] {
  const [target = '', anchor] = decodeURI(href).split('#');
  return [target === '' ? from : path.posix.join(path.posix.dirname(from), target), anchor];
}

/** Whether the file exists and, if it is a page, has a heading that GitHub gives this anchor. */
export function targetExists(file: string, anchor: string | undefined): boolean {
  if (!existsSync(path.join(root, file))) return false;
  if (anchor === undefined || !file.endsWith('.md')) return true;
  const slugger = new Slugger();
  return readPage(file)
    .tokens.filter((token) => token.type === 'heading')
    .some(({ text }) => slugger.slug(text.replaceAll(/\]\([^)]*\)/g, '')) === anchor);
}
