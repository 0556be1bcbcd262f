import { pythonEnvironment, runPostgresTool } from '@strandline/servers';
import { describe, expect, test } from 'vitest';
import { repositoryFiles } from '../../docs/pages.js';
import { commandsOf } from '../packaging/package/doc-shell.js';
import { exampleOf, followExample } from './reader.js';

/** These have a test of their own in this folder. Any other guide runs here, so a new one cannot be forgotten. */
const OWN_TEST =
  /\/(handlers|failures|effects-once|operating|projections|consumers|orms|schema-tools|brokers|kafka|mysql|backups|any-language)\.md$/;
const pages = repositoryFiles('docs/guides');

describe('the example runs as pasted', { timeout: 400_000 }, () => {
  test.each(pages.filter((file) => !OWN_TEST.test(file)))('%s', async (file) => {
    expect(await followExample(file)).toBeGreaterThan(0);
  });

  test('docs/guides/any-language.md', async () => {
    const file = 'docs/guides/any-language.md';
    const pip = commandsOf(exampleOf(file)).find((line) => line.startsWith('pip install ')) ?? '';
    const python = await pythonEnvironment(pip.replaceAll('"', '').split(' ').slice(2));
    const variables = { ...python, PATH: `$PWD/node_modules/.bin:${String(python['PATH'])}` };
    expect(await followExample(file, { afterFirstSteps: false, variables })).toBe(3);
  });

  test('docs/guides/backups.md', async () => {
    // The pg_dump on the PATH may be older than the server, or missing.
    const programs = (await runPostgresTool('18', 'pg_config', ['--bindir'])).trim();
    const replace = { pg_dump: `'${programs}/pg_dump'` };
    expect(await followExample('docs/guides/backups.md', { replace })).toBeGreaterThan(0);
  });
});
