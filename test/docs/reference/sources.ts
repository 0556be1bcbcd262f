import { readFileSync } from 'node:fs';
import path from 'node:path';
import { repositoryFiles, root } from '../pages.js';
import { requireNone } from './markdown.js';

const DOC_COMMENT = /\/\*\*((?:(?!\*\/)[^])*)\*\/\s*/;
/** What precedes a declared name on its line: a union's bar, a property, an alias, a class, a check's factory, or nothing. */
const LEAD = /\| |(?:\{ |readonly )?(?:code|check)(?: =|:) |export type \w+ = |export class .*<|.*Check\(|/;
const COMMENTED_NAME = new RegExp(`${DOC_COMMENT.source}(?:${LEAD.source})'([\\w-]+)'`, 'g');

/** The text of every source file of the packages. */
export function readSources(): string[] {
  return repositoryFiles('packages')
    .filter((file) => /^packages\/[^/]+\/src\/.*\.ts$/.test(file))
    .sort()
    .map((file) => readFileSync(path.join(root, file), 'utf8'));
}

/** For each name, the first doc comment that stands directly above it. Throws if one has none. */
export function commentsAbove(names: ReadonlySet<string>, sources: readonly string[]): Map<string, string> {
  const comments = new Map<string, string>();
  for (const [, comment = '', name = ''] of sources.flatMap((text) => [...text.matchAll(COMMENTED_NAME)]))
    if (names.has(name) && !comments.has(name)) comments.set(name, comment.replaceAll(/^ *\*/gm, '').trim());
  requireNone(
    'Write a doc comment on the line above',
    [...names].filter((name) => !comments.get(name)),
  );
  return comments;
}
