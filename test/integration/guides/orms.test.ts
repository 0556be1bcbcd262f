import { ormPackages } from '@strandline/test-kit';
import { symlinkSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { INSTALL_TIMEOUT, Project, root } from '../packaging/package/project.js';
import { followExample } from './reader.js';

test('the example of the guide to ORMs runs as pasted', { timeout: INSTALL_TIMEOUT }, async () => {
  await ormPackages.install();
  const orms = await ormPackages.directory();
  // The checkout has no ORM, and the folder of the ORMs has no Strandline.
  await using modules = new Project();
  for (const [name, from] of Object.entries({
    '.bin': root,
    strandline: root,
    'drizzle-orm': orms,
    pg: orms,
  }))
    symlinkSync(path.join(from, 'node_modules', name), modules.file(name));

  expect(await followExample('docs/guides/orms.md', { modules: modules.path })).toBeGreaterThan(0);
});
