import { ormPackages } from '@strandline/test-kit';
import { mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { INSTALL_TIMEOUT, Project, root } from '../packaging/package/project.js';
import { followExample } from './reader.js';

/** The checkout has no ORM, and the folder of the ORMs has no Strandline. */
async function modulesWithDrizzle(): Promise<Project> {
  await ormPackages.install();
  const orms = await ormPackages.directory();
  const modules = new Project();
  mkdirSync(modules.file('.bin'));
  for (const [name, from] of Object.entries({
    '.bin/strandline': root,
    '.bin/drizzle-kit': orms,
    strandline: root,
    'drizzle-orm': orms,
    pg: orms,
  }))
    symlinkSync(path.join(from, 'node_modules', name), modules.file(name));
  return modules;
}

test('the example of the guide to ORMs runs as pasted', { timeout: INSTALL_TIMEOUT }, async () => {
  await using modules = await modulesWithDrizzle();
  expect(await followExample('docs/guides/orms.md', { modules: modules.path })).toBeGreaterThan(0);
});

test('the example of the guide to schema tools runs as pasted', { timeout: INSTALL_TIMEOUT }, async () => {
  await using modules = await modulesWithDrizzle();
  const options = { modules: modules.path, afterFirstSteps: false };
  expect(await followExample('docs/guides/schema-tools.md', options)).toBe(3);
});
