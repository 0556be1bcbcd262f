import path from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { configNames, findConfig } from '../src/config/find-config.js';
import { loadConfig } from '../src/config/load-config.js';
import { SAVED_AS } from './saved-as.js';
import { tempFolder } from './temp-folder.js';

/** The minimal shape of an exported pipeline, without importing strandline. */
const PIPELINE = `{ name: 'orders', start() {}, stop() {}, status() {}, erase() {}, finished: Promise.resolve() }`;

const names = (pipelines: readonly { name: string }[]): string[] => pipelines.map(({ name }) => name);

const noWarning = (message: string): void => expect.fail(message);

describe('finding the config', () => {
  test.each(configNames.map((name, index) => [name, configNames.slice(index)] as const))(
    'prefers %s to later names in the list, and warns of those',
    (name, present) => {
      using temp = tempFolder(Object.fromEntries(present.map((file) => [file, ''])));
      const warnings: string[] = [];
      expect(findConfig(undefined, temp.folder, (text) => warnings.push(text))).toBe(temp.file(name));
      const ignored = present.slice(1).join(', ');
      expect(warnings).toEqual(
        ignored === '' ? [] : [expect.stringContaining(`use ${name} and ignore ${ignored}.`)],
      );
    },
  );

  test('lists the searched names if there is no config', () => {
    using temp = tempFolder({ 'strandline.config.json': '{}', 'sub/strandline.config.ts': '' });
    expect(() => findConfig(undefined, temp.folder, noWarning)).toThrow(
      expect.objectContaining({
        code: 'CLI_CONFIG_MISSING',
        message: expect.stringMatching(
          /There is no config in .*\. Looked for strandline\.config\.ts, .*strandline\.yaml/,
        ) as string,
      }),
    );
  });

  test.each(configNames)('finds %s in the directory that --config or STRANDLINE_CONFIG names', (name) => {
    using temp = tempFolder({ 'strandline.config.ts': '', [`sub/${name}`]: '' });
    expect(findConfig('sub', temp.folder, noWarning)).toBe(temp.file(`sub/${name}`));
    vi.stubEnv('STRANDLINE_CONFIG', temp.file('sub'));
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(findConfig(undefined, temp.folder, noWarning)).toBe(temp.file(`sub/${name}`));
  });

  test('does not fall back to the working directory if the named one has no config', () => {
    using temp = tempFolder({ 'strandline.config.ts': '', 'sub/other.ts': '' });
    expect(() => findConfig('sub', temp.folder, noWarning)).toThrow(
      `There is no config in ${temp.file('sub')}.`,
    );
  });

  test('does not take an empty --config for the working directory', () => {
    using temp = tempFolder({ 'strandline.config.ts': '' });
    expect(() => findConfig('', temp.folder, noWarning)).toThrow('The path of the config is empty.');
  });

  test('uses only the path in --config, relative to the working directory', () => {
    using temp = tempFolder({ 'strandline.config.ts': '', 'strandline.yaml': '', 'sub/other.ts': '' });
    expect(findConfig('sub/other.ts', temp.folder, noWarning)).toBe(temp.file('sub/other.ts'));
    expect(findConfig(temp.file('sub/other.ts'), '/', noWarning)).toBe(temp.file('sub/other.ts'));
    for (const missing of ['other.ts', 'none']) {
      expect(() => findConfig(missing, temp.folder, noWarning)).toThrow(
        expect.objectContaining({
          code: 'CLI_CONFIG_MISSING',
          message: expect.stringContaining(`${path.join(temp.folder, missing)} does not exist.`) as string,
        }),
      );
    }
  });
});

describe.each(SAVED_AS)('a config and its import, saved with %s,', (_, encode) => {
  test.each(['ts', 'mjs', 'js'])('load as .%s', async (extension) => {
    using temp = tempFolder({
      [`name.${extension}`]: encode("// A comment\nexport const name = 'café';\n"),
      [`c.${extension}`]: encode(
        `import { name } from './name.${extension}';\nexport default { ...${PIPELINE}, name };\n`,
      ),
    });
    expect(names(await loadConfig(temp.file(`c.${extension}`)))).toEqual(['café']);
  });
});

describe('loading a config', () => {
  test.each([
    ['TypeScript', 'c.ts', `const p: { name: string } = ${PIPELINE}; export default p;`],
    [
      'an enum, which type stripping can not do',
      'c.mts',
      `enum N { A } export default { ...${PIPELINE}, name: N[0] }`,
    ],
    ['JavaScript modules', 'c.mjs', `export default ${PIPELINE};`],
    [
      'JavaScript modules in a package that is not of type module',
      'c.js',
      `import 'node:fs'; export default ${PIPELINE};`,
    ],
    ['CommonJS', 'c.js', `require('node:fs'); module.exports = ${PIPELINE};`],
    ['await at the top level', 'c.ts', `export default await Promise.resolve(${PIPELINE});`],
    ['import.meta', 'c.ts', `if (!import.meta.url.endsWith('c.ts')) throw 1; export default ${PIPELINE};`],
    [
      'TypeScript beside it, by either ending',
      'c.ts',
      `import { a } from './part.js'; import { a as b } from './part.ts'; export default a && b;`,
    ],
  ])('with %s', async (_, name, text) => {
    using temp = tempFolder({ [name]: text, 'part.ts': `export const a: object = ${PIPELINE};` });
    expect(await loadConfig(temp.file(name))).toHaveLength(1);
  });

  test('accepts a list of pipelines', async () => {
    using temp = tempFolder({ 'c.ts': `export default [${PIPELINE}, { ...${PIPELINE}, name: 'mails' }];` });
    expect(names(await loadConfig(temp.file('c.ts')))).toEqual(['orders', 'mails']);
  });

  test("falls back to the command's own copy of strandline", async () => {
    using temp = tempFolder({
      'c.ts': `import * as strandline from 'strandline'; export default { ...${PIPELINE}, name: typeof strandline.definePipeline };`,
    });
    expect(names(await loadConfig(temp.file('c.ts')))).toEqual(['function']);
  });

  test('prefers the copy of strandline that the config resolves', async () => {
    using temp = tempFolder({
      'c.ts': `import { own } from 'strandline'; export default own;`,
      'node_modules/strandline/package.json': `{ "type": "module", "exports": "./index.js" }`,
      'node_modules/strandline/index.js': `export const own = { ...${PIPELINE}, name: 'own' };`,
    });
    expect(names(await loadConfig(temp.file('c.ts')))).toEqual(['own']);
  });
});

describe('CLI_CONFIG_INVALID says what the default export is', () => {
  test.each([
    ['is missing', `export const pipeline = ${PIPELINE};`],
    ['is missing', `import 'node:fs'; export {};`],
    ['is null', `export default null;`],
    ['is a function', `export default () => (${PIPELINE});`],
    ['is a string', `export default 'postgres://shop:hunter2@db/shop';`],
    ['is a promise', `export default Promise.resolve(${PIPELINE});`],
    ['is an object without name, start(), stop(), status(), finished', `export default {};`],
    ['is an object without stop()', `export default { ...${PIPELINE}, stop: 1 };`],
    ['a release of strandline before 0.7.0', `export default { ...${PIPELINE}, erase: undefined };`],
    ['is an empty list', `export default [];`],
    ['[1], is a number', `export default [${PIPELINE}, 1];`],
    ['has two pipelines named orders', `const p = ${PIPELINE}; export default [p, { ...p }];`],
  ])('it %s', async (says, text) => {
    using temp = tempFolder({ 'c.ts': text });
    await expect(loadConfig(temp.file('c.ts'))).rejects.toMatchObject({
      code: 'CLI_CONFIG_INVALID',
      message: expect.stringContaining(says) as string,
    });
    await expect(loadConfig(temp.file('c.ts'))).rejects.toMatchObject({
      message: expect.stringMatching(`^The default export of ${temp.file('c.ts')}((?!hunter2).)*$`) as string,
    });
  });
});

describe('CLI_CONFIG_FAILED says why', () => {
  test.each([
    ['it throws', `throw new Error('no DATABASE_URL')`, 'Error: no DATABASE_URL', 'Correct the config'],
    [
      'it does not compile',
      `const url = 'hunter2';\nexport default {{;`,
      'Unexpected token',
      'Correct the config',
    ],
    [
      'an import is missing',
      `import 'no-such-package'`,
      "Cannot find module 'no-such-package'",
      'Install what',
    ],
    [
      'it throws a password',
      `throw new Error('postgres://a:hunter2@b')`,
      'postgres://***@b',
      'Correct the config',
    ],
    [
      'it throws something else',
      `throw { password: 'hunter2' }`,
      'non-Error value was thrown (object)',
      'Correct the config',
    ],
  ])('%s', async (_, text, says, remedy) => {
    using temp = tempFolder({ 'c.ts': text });
    const error: unknown = await loadConfig(temp.file('c.ts')).catch((reason: unknown) => reason);
    expect(error).toMatchObject({
      code: 'CLI_CONFIG_FAILED',
      remedy: expect.stringContaining(remedy) as string,
    });
    expect(String(error)).toContain(temp.file('c.ts'));
    expect(String(error)).toContain(says);
    expect(String(error)).not.toContain('hunter2');
  });

  test('a Strandline error about invalid options is passed through', async () => {
    using temp = tempFolder({
      'c.ts': `import { definePipeline } from 'strandline'; export default definePipeline({ name: 'No!' });`,
    });
    await expect(loadConfig(temp.file('c.ts'))).rejects.toMatchObject({ code: 'PIPELINE_CONFIG' });
  });
});
