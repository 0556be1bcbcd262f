import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { marked, type MarkedToken } from 'marked';

export const root: string = path.resolve(import.meta.dirname, '..', '..');

/** Dependencies, build output, and data that an earlier release wrote. */
const SKIPPED = /(^|\/)(node_modules|dist|\.git|\.cache|\.turbo)$|^release$|^test\/upgrade\/fixtures$/;

export interface CodeBlock {
  readonly language: string;
  readonly text: string;
  /** The line of the page on which the code begins, from 1. */
  readonly line: number;
}

export interface Page {
  /** Relative to the repository, with forward slashes. */
  readonly file: string;
  readonly text: string;
  /** Every token, including nested ones, in document order. */
  readonly tokens: readonly MarkedToken[];
  readonly blocks: readonly CodeBlock[];
}

/** The repository's files. It does not ask git, so that it also works in an exported copy. */
export function repositoryFiles(folder = ''): string[] {
  return readdirSync(path.join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const file = path.posix.join(folder, entry.name);
    if (SKIPPED.test(file)) return [];
    if (entry.isDirectory()) return repositoryFiles(file);
    return entry.isFile() ? [file] : [];
  });
}

export function readPage(file: string): Page {
  return parsePage(file, readFileSync(path.join(root, file), 'utf8'));
}

export function parsePage(file: string, text: string): Page {
  const tokens: MarkedToken[] = [];
  void marked.walkTokens(marked.lexer(text), (token) => void tokens.push(token as MarkedToken));

  const fences = [...text.matchAll(/^[ >]*```\w/gm)].map(
    ({ index }) => text.slice(0, index).split('\n').length,
  );
  const blocks = tokens
    .filter((token) => token.type === 'code')
    .filter(({ lang }) => lang !== undefined && lang !== '')
    .map(({ lang = '', text: code }, at) => ({ language: lang, text: code, line: (fences[at] ?? 0) + 1 }));
  return { file, text, tokens, blocks };
}

export function allPages(): Page[] {
  return repositoryFiles()
    .filter((file) => file.endsWith('.md'))
    .map(readPage);
}
