import { ormPackages } from '@strandline/test-kit';
import { mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { Project, root } from '../packaging/package/project.js';
import { followExample } from './reader.js';

const timeout = 400_000;

/** The checkout has no ORM, and the folder of the ORMs has no Strandline. */
async function modulesWithDrizzle(): Promise<Project> {
  await ormPackages.install();
  const orms = await ormPackages.directory();
  const modules = new Project();
  mkdirSync(modules.file('.bin'));
  for (const [name, from] of Object.entries({
    '.bin/strandline': root,
    strandline: root,
    'drizzle-orm': orms,
    pg: orms,
  }))
    symlinkSync(path.join(from, 'node_modules', name), modules.file(name));
  return modules;
}

test("the README's program runs as pasted", { timeout }, async () => {
  await using modules = await modulesWithDrizzle();
  expect(await followExample('README.md', { afterFirstSteps: false, modules: modules.path })).toBe(1);
});

test('the guides of the short path run one after the other in one project', { timeout }, async () => {
  const after = ['handlers', 'failures', 'effects-once', 'operating', 'projections'].map(
    (name) => `docs/guides/${name}.md`,
  );
  expect(await followExample('docs/guides/consumers.md', { after })).toBeGreaterThan(after.length);
});
