import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseSync, Visitor } from 'vite';
import { expect, test } from 'vitest';
import { root, sourceFiles } from './imports.js';

/** The methods of `IdListStore` that read or write records, with their numbers of arguments. */
const STORE_CALLS = new Set(['notes/1', 'setNote/3', 'page/3', 'setPage/4', 'remove/2']);

function storeCalls(file: string): string[] {
  const found: string[] = [];
  new Visitor({
    CallExpression({ callee, arguments: { length } }) {
      if (callee.type === 'MemberExpression' && callee.property.type === 'Identifier')
        found.push(`${callee.property.name}/${String(length)}`);
    },
  }).visit(parseSync(file, readFileSync(file, 'utf8')).program);
  return found.filter((call) => STORE_CALLS.has(call));
}

test('only the ledger reads and writes the id lists, so nothing else gets the text of a note', () => {
  const files = ['recovery', 'pipeline'].flatMap((name) =>
    sourceFiles(path.join(root, 'packages', name, 'src')),
  );
  const calls = files.flatMap((file) =>
    storeCalls(file).map((call) => `${path.relative(root, file)}: ${call}`),
  );
  expect(new Set(calls)).toEqual(
    new Set(
      [...STORE_CALLS].map((call) => `${path.join('packages/recovery/src/ledger/ledger.ts')}: ${call}`),
    ),
  );
});
