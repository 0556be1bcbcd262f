import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { root, sourceFiles } from './imports.js';

const ENGINE = ['delivery', 'recovery', 'pipeline', 'cli', 'admin', 'telemetry'];
const FIELD =
  'source|system|timeline|database|slot|table|tableOid|outboxes|flavour|server|serverId|cluster|topic|topicId';

/** An identity is an index signature, so the compiler allows no other ways to name one of its fields. */
const RAW_ACCESS = [
  new RegExp(`(?<!details|fields|[A-Z]\\w*(?<!Identity)>?)(\\?\\.)?(?<=[\\w.)\\]])\\['(${FIELD})'\\]`),
  new RegExp(`\\{[^{}=]*\\b(${FIELD})\\b[^{}]*\\} = [\\w.#?]*\\b(identity|\\w+Identity);`),
  new RegExp(`\\bidentity: \\{ (\\w+, )*(${FIELD})(, \\w+)* \\}`),
  new RegExp(`'(${FIELD})' in [\\w.#?]*[iI]dentity`),
  /\[[^\]\n]*'(system|tableOid|flavour|serverId|topicId)',[^\]\n]*\]/,
];

const rawAccess = (text: string): string[] => RAW_ACCESS.flatMap((pattern) => pattern.exec(text)?.[0] ?? []);

test.each([
  "a['timeline'] === b['timeline']",
  "saved?.['slot']",
  'const { slot } = offset.identity;',
  '({ identity: { database, system } }) => system',
  "'outboxes' in identity",
  "const FIELDS = ['source', 'system', 'database'];",
])('the search finds %s', (text) => {
  expect(rawAccess(text)).not.toEqual([]);
});

test("the engine reads a source's identity only through saved-identity.ts", () => {
  const files = ENGINE.flatMap((name) => sourceFiles(path.join(root, 'packages', name, 'src')));
  const found = files.flatMap((file) =>
    rawAccess(readFileSync(file, 'utf8')).map((text) => `${path.relative(root, file)}: ${text}`),
  );
  expect(found).toEqual([]);
});
