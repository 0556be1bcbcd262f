import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { root, sourceFiles } from './imports.js';

test('the broker relays import from the core only names that strandline/adapter exports', () => {
  const adapter = readFileSync(path.join(root, 'packages/strandline/src/adapter.ts'), 'utf8');
  const names = sourceFiles(path.join(root, 'packages/handlers/src/relay'))
    .flatMap((file) => [...readFileSync(file, 'utf8').matchAll(/\{([^{}]*)\} from '@strandline\/core'/g)])
    .flatMap(([, list = '']) => list.match(/\b[A-Za-z]+\b/g) ?? []);
  expect(names).toContain('PermanentError');
  // The types of option values are exported by `strandline` itself.
  const allowed = `${adapter} Duration Size`;
  const missing = names.filter((name) => !new RegExp(`\\b${name}\\b`).test(allowed));
  expect(missing).toEqual([]);
});
