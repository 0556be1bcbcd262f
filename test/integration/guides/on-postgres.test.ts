import { pythonEnvironment } from '@strandline/servers';
import { describe, expect, test } from 'vitest';
import { allPages } from '../../docs/pages.js';
import { commandsOf } from '../packaging/package/doc-shell.js';
import { exampleOf, followExample } from './reader.js';

/** These have a test of their own in this folder. Any other example runs here, so a new one cannot be forgotten. */
const OWN_TEST = /\/(handlers|failures|effects-once|operating|projections|consumers|kafka|any-language)\.md$/;
const pages = allPages()
  .filter(({ file, text }) => file.startsWith('docs/') && text.includes('\n## Example'))
  .map(({ file }) => file);

describe('the example runs as pasted', { timeout: 400_000 }, () => {
  test.each(pages.filter((file) => !OWN_TEST.test(file)))('%s', async (file) => {
    expect(await followExample(file)).toBeGreaterThan(0);
  });

  test('docs/guides/any-language.md', async () => {
    const file = 'docs/guides/any-language.md';
    const pip = commandsOf(exampleOf(file)).find((line) => line.startsWith('pip install ')) ?? '';
    const python = await pythonEnvironment(pip.replaceAll('"', '').split(' ').slice(2));
    const variables = { ...python, PATH: `$PWD/node_modules/.bin:${String(python['PATH'])}` };
    expect(await followExample(file, { afterFirstSteps: false, variables })).toBe(2);
  });
});
