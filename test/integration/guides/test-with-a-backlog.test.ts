import { symlinkSync } from 'node:fs';
import path from 'node:path';
import { testDatabase } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { changedConfig } from '../../docs/init-config.js';
import { readPage, root } from '../../docs/pages.js';
import { blocksOf } from '../packaging/package/doc-shell.js';
import { Project } from '../packaging/package/project.js';
import { exampleOf } from './reader.js';

const GUIDE = 'docs/guides/shared-transactions.md';

test('the test with a backlog passes as pasted', async () => {
  await using db = await testDatabase();
  await using project = new Project();
  symlinkSync(path.join(root, 'node_modules'), project.file('node_modules'));
  const blocks = [...exampleOf(GUIDE), ...blocksOf(GUIDE, 'Test with a backlog')];
  const sql = [...blocksOf('docs/first-steps.md').slice(0, 1), ...blocks].map(({ text }) => text).join('\n');
  for (const [table] of sql.matchAll(/^create table [^;]+/gm)) await db.pool.query(table);
  project.write('strandline.config.ts', changedConfig(readPage(GUIDE), 'strandline.config.ts'));
  project.write(
    'backlog.test.ts',
    blocks.find(({ text }) => text.startsWith('// backlog.test.ts'))?.text ?? '',
  );
  const { stdout } = await project.run(project.file('node_modules/.bin/jiti'), ['backlog.test.ts'], {
    STRANDLINE_DATABASE_URL: db.url,
  });
  expect(stdout).toMatch(/\bpass 1\b/);
});
