import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { readPage, repositoryFiles, root } from './pages.js';

/**
 * A package's union of codes, an error class with fixed codes, or a refusal of the admin API. `ER_` codes imitate the
 * MySQL driver, and are reported under one of ours.
 */
const DECLARATION =
  /\btype \w*ErrorCode =(?:\/\*[^]*?\*\/|[^;])*;|\breadonly code(?: =|:) '(?!ER_)[\w' |]+|StrandlineError(?:<|\(\s*)'[^>,]+|'ADMIN_\w+'/g;
const CODE = /(?<=')[A-Z][A-Z_\d]+(?=')/g;

function read(file: string): string {
  return readFileSync(path.join(root, file), 'utf8');
}

const sources = repositoryFiles('packages').filter((file) => /^packages\/[^/]+\/src\/.*\.ts$/.test(file));
const declared = new Set(
  sources.flatMap((file) => read(file).match(DECLARATION) ?? []).flatMap((text) => text.match(CODE) ?? []),
);

test('the scan of the sources finds every released error code', () => {
  const released = read('test/surface/report/error-codes.txt').trim().split('\n');
  expect(released.filter((code) => !declared.has(code))).toEqual([]);
});

test('errors.md gives the meaning and remedy of every error code once, and lists no others', () => {
  const rows = readPage('docs/reference/errors.md')
    .tokens.filter((token) => token.type === 'table')
    .filter(({ header }) => header[0]?.text === 'Code')
    .flatMap((table) => table.rows.map((row) => row.map(({ text }) => text)));

  expect(rows.map(([code = '']) => code.replaceAll('`', '')).toSorted()).toEqual([...declared].toSorted());
  expect(rows.filter((cells) => cells.includes(''))).toEqual([]);
});
