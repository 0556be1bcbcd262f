import path from 'node:path';
import { expect, test } from 'vitest';
import { importedNames, link } from '../../infra/release/src/link.ts';
import { manifestOf } from '../../infra/release/src/manifest.ts';
import { outdatedFields } from '../../infra/release/src/root-package.ts';
import { distributionOf, readManifest } from '../../infra/release/src/workspaces.ts';

const root = path.resolve(import.meta.dirname, '..', '..');
const strandline = distributionOf(root, 'strandline');

test('the root package.json has what a git install needs', () => {
  expect(outdatedFields(root), 'run npm run package and commit the change').toEqual([]);
});

test.each(['mysql2', '@vlasky/zongji'])('%s is pinned, because we use its private fields', (name) => {
  expect(readManifest(path.join(root, 'packages', 'mysql')).dependencies?.[name]).toMatch(/^\d+\.\d+\.\d+$/);
});

test('dependency ranges merge to the narrowest, and conflicting ones are refused', () => {
  const merged = (...ranges: string[]): unknown =>
    manifestOf({
      main: strandline.main,
      workspaces: ranges.map((pg) => ({
        folder: '',
        manifest: { name: '', version: '', dependencies: { pg } },
      })),
    })['dependencies'];
  expect(merged('^8.1.0', '8.3.0', '^8.2.0')).toEqual({ pg: '8.3.0' });
  expect(() => merged('^8.4.0', '8.3.0')).toThrow('different versions of pg');
});

test('imports of an embedded library lead to its copy, which gets the names that they use', () => {
  const text = "import ZongJi, { a as b, c, } from '@vlasky/zongji';\nimport { d } from 'mysql2';";
  const linked = link('packages/mysql/dist/protocol/a.js', text);
  expect(linked).toBe(text.replace('@vlasky/zongji', '../embedded/vlasky-zongji.js'));
  expect(importedNames([linked], 'packages/mysql/dist/embedded/vlasky-zongji.js')).toEqual([
    'a',
    'c',
    'default',
  ]);
});

test('an import without a clause is linked too', () => {
  expect(link('packages/a/dist/b.js', 'import "uuid";')).toBe("import './embedded/uuid.js';");
});

test('an import of a workspace that is not bundled is refused', () => {
  expect(() => link('a.js', "import { a } from '@strandline/core';")).toThrow('no package has');
});
