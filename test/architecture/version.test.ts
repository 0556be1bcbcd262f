import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { readManifest } from '../../infra/release/src/workspaces.ts';
import { allPages, root } from '../docs/pages.js';

const { version } = readManifest(root);
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

test('the package has the version of the unreleased section of the changelog, and of no released one', () => {
  const [newest, ...released] = [...read('CHANGELOG.md').matchAll(/^## (.*)/gm)].map(
    ([, title = '']) => title,
  );
  expect(released.map((title) => title.split(' ')[0])).not.toContain(version);
  expect(newest).toBe(`${version} (unreleased)`);
});

test('every workspace has that version', () => {
  const { packages } = JSON.parse(read('package-lock.json')) as { packages: Record<string, unknown> };
  const workspaces = Object.keys(packages).filter((folder) => !folder.includes('node_modules/'));
  expect(workspaces.filter((folder) => readManifest(path.join(root, folder)).version !== version)).toEqual(
    [],
  );
});

test('the docs name the tarballs of that version', () => {
  const named = allPages()
    .filter(({ file }) => file !== 'CHANGELOG.md')
    .flatMap(({ file }) => read(file).match(/(?<=strandline-(?:outbox-)?)\d[\d.]*(?=\.tgz)/g) ?? []);
  expect(new Set(named)).toEqual(new Set([version]));
});
