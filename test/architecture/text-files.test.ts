import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { root, sourceFiles } from './imports.js';

test('every source that reads a file decodes it with decodeTextFile', () => {
  const others = readdirSync(path.join(root, 'packages'))
    .flatMap((name) => sourceFiles(path.join(root, 'packages', name, 'src')))
    .filter((file) => {
      const code = readFileSync(file, 'utf8');
      const reads = /\b(readFile|readFileSync|createReadStream)\(/.test(code);
      return reads && (!code.includes('decodeTextFile(') || /\breadFile(Sync)?\(.*'utf-?8'/.test(code));
    });
  // They read our own package.json, search for a variable's name, and read the kernel's /proc and our own records.
  expect(others.map((file) => path.relative(root, file))).toEqual([
    path.normalize('packages/cli/src/main.ts'),
    path.normalize('packages/cli/src/config/dotenv.ts'),
    path.normalize('packages/cli/src/process/ancestors.ts'),
    path.normalize('packages/stores/src/local/atomic-files.ts'),
  ]);
});
