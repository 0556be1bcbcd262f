import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { importUserModule } from '@strandline/delivery/modules';
import { describe, expect, test } from 'vitest';
import { tempFolder } from './temp-folder.js';

type Files = Readonly<Record<string, string>>;

const tsconfig = (compilerOptions: object, more: object = {}): string =>
  JSON.stringify({ compilerOptions, ...more });

/** The default export of `c.ts`. */
async function loaded(files: Files): Promise<unknown> {
  using temp = tempFolder(files);
  return ((await importUserModule(temp.file('c.ts'))) as { default: unknown }).default;
}

const LEGACY = { experimentalDecorators: true };
const FIELDS = `class Base { id = 'base' } class Row extends Base { id!: string }; export default new Row().id ?? 'reset';`;
const DECORATED = `const seen: string[] = []; const Column = () => (_: object, name: string) => { seen.push(name) };
  class Row { @Column() a!: number; @Column() b?: string; @Column() c = 3 }
  const row = new Row(); row.a = 1; export default [seen.join(''), row.a, row.c];`;
const REGISTERING = `const On = (target: any, name: any) => { (target.names ??= []).push(name) };
  class Orders { @On paid() {} }; export default (new Orders() as any).names ?? [];`;

describe('imports', () => {
  const A = { 'src/a.ts': `export default 'src'` };
  const importing = (name: string): Files => ({ 'c.ts': `import a from '${name}'; export default a;` });

  test.each<[string, Files]>([
    [
      'an alias',
      { ...importing('@/a'), 'tsconfig.json': tsconfig({ paths: { '@/*': ['./none/*', './src/*'] } }) },
    ],
    [
      'an alias with the ending of its build',
      { ...importing('@/a.js'), 'tsconfig.json': tsconfig({ paths: { '@/*': ['./src/*'] } }) },
    ],
    [
      'the longest alias',
      {
        ...importing('@/x/a'),
        'x/a.ts': 'export default 1',
        'tsconfig.json': tsconfig({ paths: { '@/*': ['./*'], '@/x/*': ['./src/*'] } }),
      },
    ],
    ['baseUrl', { ...importing('src/a'), 'tsconfig.json': tsconfig({ baseUrl: '.' }) }],
    [
      'an alias in import()',
      {
        'c.ts': `export default (await import('~a')).default`,
        'tsconfig.json': tsconfig({ paths: { '~a': ['./src/a.ts'] } }),
      },
    ],
    [
      'an alias in a re-export',
      { 'c.ts': `export { default } from '~a'`, 'tsconfig.json': tsconfig({ paths: { '~a': ['./src/a'] } }) },
    ],
    [
      'the aliases of a base with comments',
      {
        ...importing('@/a'),
        'tsconfig.json': tsconfig({}, { extends: ['./config/base'] }),
        'config/base.json': `{ // shared\n "compilerOptions": { "paths": { "@/*": ["../src/*"], }, }, }`,
      },
    ],
    [
      'the aliases of an installed base',
      {
        ...importing('@/a'),
        'tsconfig.json': tsconfig({}, { extends: '@acme/base' }),
        'node_modules/@acme/base/tsconfig.json': tsconfig({ paths: { '@/*': ['${configDir}/src/*'] } }),
      },
    ],
    [
      'the aliases of the file that a tsconfig without sources refers to',
      {
        ...importing('@/a'),
        'tsconfig.json': tsconfig(
          { paths: { '@/*': ['./src/*'] } },
          { files: [], references: [{ path: './tsconfig.app.json' }] },
        ),
        'tsconfig.app.json': tsconfig({}, { extends: './tsconfig.json' }),
      },
    ],
    [
      "each package's own aliases",
      {
        ...importing('./lib/index'),
        'tsconfig.json': tsconfig({ paths: { '@/*': ['./wrong/*'] } }),
        'wrong/a.ts': 'export default 1',
        'lib/index.ts': `export { default } from '@/a'`,
        'lib/tsconfig.json': tsconfig({ paths: { '@/*': ['../src/*'] } }),
      },
    ],
    [
      'an installed package before an alias of its name',
      {
        ...importing('redis'),
        'redis.ts': 'export default 1',
        'node_modules/redis/index.js': `module.exports = 'src'`,
        'tsconfig.json': tsconfig({ baseUrl: '.', paths: { redis: ['./redis.ts'] } }),
      },
    ],
    [
      'a relative path beside a tsconfig that extends itself',
      { ...importing('./src/a'), 'tsconfig.json': tsconfig({}, { extends: './tsconfig.json' }) },
    ],
    [
      'a relative path beside a broken tsconfig',
      { ...importing('./src/a'), 'tsconfig.json': '{ "extends": 1, "compilerOptions": [' },
    ],
    [
      'a relative path beside options of the wrong type',
      {
        'c.ts': `import 'fs'; export { default } from './src/a'`,
        'tsconfig.json': tsconfig({ target: 1, paths: { '*': 'x' } }),
      },
    ],
  ])('follow %s', async (_, files) => {
    expect(await loaded({ ...A, ...files })).toBe('src');
  });

  test("of a CommonJS library have the names and the default export that the project's build gets", async () => {
    const files = {
      'node_modules/dash/index.js': `module.exports = Object.assign(() => 1, { merge: 2 })`,
      'node_modules/compiled/index.js': `exports.__esModule = true; exports.default = 3`,
      'c.ts': `import dash, { merge } from 'dash'; import three from 'compiled'; export default [dash(), merge, three];`,
      'tsconfig.json': '{}',
    };
    expect(await loaded(files)).toEqual([1, 2, 3]);
    expect(await loaded({ ...files, 'package.json': '{ "type": "module" }' })).toMatchObject([
      1,
      2,
      { default: 3 },
    ]);
  });
});

describe('the default import of a compiled CommonJS library', () => {
  const library = (name: string, value: string): Files => ({
    [`node_modules/${name}/index.js`]: `exports.__esModule = true; exports.default = ${value}; exports.named = () => 1;`,
  });
  const files = {
    ...library('queue', 'class Queue { static #n = 1; static count() { return this.#n } n = 1 }'),
    ...library('frozen', 'Object.freeze({ n: 1 })'),
    ...library('one', '1'),
    ...library('nothing', 'undefined'),
  };
  const IMPORTS = `import Q from 'queue'; import frozen from 'frozen'; import one from 'one';
    import nothing from 'nothing'; import { createRequire } from 'node:module';
    const require = createRequire(import.meta.url); class Unused { q?: Q.Options; r?: typeof Q.default }`;

  // Oxc compiles the file first under the older target.
  describe.each(['es2021', 'es2022'])('under %s', (target) => {
    test.each([
      'new Q().n * new (Q as any).default().n',
      'Q.count() * Q.default.count() * Q.named()',
      `Number(Q === require('queue').default && Q.default === Q && !('default' in Q))`,
      `new (Q?.default ?? Q)().n * new Q['default']().n`,
      'new (Q.__esModule ? Q.default : Q)().n',
      'new (class extends Q.default {})().n',
      'frozen.n * frozen.default.n * frozen.named()',
      'one * one.default * one.named() * nothing.named() * Number(one.toFixed())',
      'let lib = Q; while (lib.default) lib = lib.default; new lib().n',
      `const event = { type: 'named' }; Q[event.type as string]()`,
      'const own = (Q: any) => Q.default; own({ default: 1 })',
      'let make: any; make = (Kind: any) => new Kind(); make(Q).n',
      'Q.extra = 0; Q.extra++; Q.extra',
      'const d = (..._: unknown[]) => () => {}; @d(Q.named()) class A { constructor(@d(Q.named()) a = Q.named()) {} }; 1',
    ])('works in %s', async (code) => {
      const source = `${IMPORTS}\n${code.replace(/[^;]*$/, ' export default $&')}`;
      expect(
        await loaded({ ...files, 'c.ts': source, 'tsconfig.json': tsconfig({ ...LEGACY, target }) }),
      ).toBe(1);
    });
  });
});

describe('classes', () => {
  test.each([
    [{}, 'id?: string', []],
    [{}, 'id?: string = undefined', ['id']],
    [{ useDefineForClassFields: true }, 'id?: string', ['id']],
  ])('under an old target with %o and "%s" have the keys %j', async (options, field, keys) => {
    const source = `class Row { ${field} }; export default Object.keys(new Row());`;
    expect(
      await loaded({ 'c.ts': source, 'tsconfig.json': tsconfig({ target: 'es2021', ...options }) }),
    ).toEqual(keys);
  });

  test('have standard decorators unless the tsconfig asks for legacy ones', async () => {
    const standard = `const seen: string[] = []; const On = (_: unknown, { kind, name }: any) => void seen.push(kind + ' ' + name);
      @On class Orders { @On paid() {} @On total = 1 }; export default [...seen, new Orders().total];`;
    expect(await loaded({ 'c.ts': standard, 'tsconfig.json': '{}' })).toEqual([
      'method paid',
      'field total',
      'class Orders',
      1,
    ]);
    expect(await loaded({ 'c.ts': REGISTERING, 'tsconfig.json': tsconfig(LEGACY) })).toEqual(['paid']);
  });

  test('are refused if a part of the tsconfig is missing, which a module without them does not need', async () => {
    const project = { 'tsconfig.json': tsconfig({}, { extends: '@tsconfig/missing' }) };
    await expect(loaded({ ...project, 'c.ts': DECORATED })).rejects.toThrow(
      /tsconfig\.json .*@tsconfig\/missing/,
    );
    await expect(loaded({ ...project, 'c.ts': `import '@/a'` })).rejects.toThrow('@tsconfig/missing');
    expect(await loaded({ ...project, 'c.ts': `import { sep } from 'node:path'; export default sep` })).toBe(
      path.sep,
    );
  });

  test.each([
    [{ target: 'ES2021' }, 'base'],
    [{ target: 'ES2022' }, 'reset'],
    [{ target: 'ES2022', useDefineForClassFields: false }, 'base'],
    [{ target: 'es6', useDefineForClassFields: true }, 'reset'],
    [{}, 'reset'],
  ])('have the fields of %o', async (options, id) => {
    expect(await loaded({ 'c.ts': FIELDS, 'tsconfig.json': tsconfig(options) })).toBe(id);
  });

  test.each<[string, Files]>([
    ['an old target', { 'tsconfig.json': tsconfig({ ...LEGACY, target: 'es2021' }) }],
    ['a new target', { 'tsconfig.json': tsconfig({ ...LEGACY, target: 'es2023' }) }],
    ['no tsconfig', {}],
  ])('can have decorated fields with %s', async (_, files) => {
    expect(await loaded({ 'c.ts': DECORATED, ...files })).toEqual(['abc', 1, 3]);
  });

  test('have the metadata that TypeScript records, also for imported and circular types', async () => {
    const files = {
      'types.ts': `export enum Text { A = 'a' } export enum Count { A } export interface Shape {} export class Service {}`,
      'other.ts': `import { Row } from './row'; export class Other { @((..._: unknown[]) => {}) row!: Row }`,
      'row.ts': `import { Text, Count, Shape, Service } from './types'; import { Other } from './other';
        const d = (..._: unknown[]) => {};
        @d export class Row {
          constructor(@d service: Service, shape: Shape) {}
          @d text!: Text; @d count!: Count; @d at?: Date; @d name!: string | null; @d other!: Other;
        }`,
      'c.ts': `import ${JSON.stringify(createRequire(import.meta.url).resolve('reflect-metadata'))}; import { Row } from './row';
        const types = ['text', 'count', 'at', 'name', 'other'].map((name) => Reflect.getMetadata('design:type', Row.prototype, name));
        export default [...Reflect.getMetadata('design:paramtypes', Row) ?? [], ...types].map((type) => type?.name).join();`,
    };
    const withOptions = (options: object): Promise<unknown> =>
      loaded({ ...files, 'tsconfig.json': tsconfig({ ...LEGACY, ...options }) });
    expect(await withOptions({ emitDecoratorMetadata: true })).toBe(
      'Service,Object,String,Number,Date,String,Other',
    );
    expect(await withOptions({ emitDecoratorMetadata: true, strict: true })).toContain('Date,Object');
    expect(await withOptions({})).toBe(',,,,');
  });

  test('are refused if the base of the tsconfig is in UTF-16', async () => {
    const base = Buffer.from(`\uFEFF${tsconfig(LEGACY)}`, 'utf16le');
    using temp = tempFolder({
      'c.ts': REGISTERING,
      'tsconfig.json': tsconfig({}, { extends: './base.json' }),
      'base.json': base,
    });
    await expect(importUserModule(temp.file('c.ts'))).rejects.toThrow('base.json is not valid UTF-8');
  });

  test('are refused beside a namespace whose variable would not change', async () => {
    const source = 'class A {}\nnamespace A { export let n = 1 }';
    await expect(loaded({ 'c.ts': source })).rejects.toThrow(/c\.ts:2 cannot be compiled: Namespaces/);
  });

  test('keep their lines in a stack trace', async () => {
    const source = `interface Unused {\n  a: 1;\n}\nconst d = (..._: unknown[]) => {};\n\nclass Row {\n  @d a = 1;\n  // why\n  @d\n  fail(): unknown {\n    const text = \`a\nb\`;\n\n    return new Error(text).stack;\n  }\n}\nexport default new Row().fail();`;
    expect(await loaded({ 'c.ts': source })).toMatch(/Row\.fail \(.*c\.ts:14:/);
  });

  test('with a syntax error are reported with its line', async () => {
    await expect(loaded({ 'c.ts': `\n@d class A {{` })).rejects.toThrow(/c\.ts:2 cannot be compiled/);
  });
});

test.each([
  [{ jsx: 'react-jsx', jsxImportSource: 'mail' }, 'mail b'],
  [{ jsx: 'preserve' }, 'react b'],
  [{ jsx: 'react', jsxFactory: 'h' }, 'h b'],
])('JSX follows %o', async (options, text) => {
  const runtime = (name: string): Files => ({
    [`node_modules/${name}/jsx-runtime.js`]: `exports.jsx = (tag) => '${name} ' + tag`,
  });
  const files = {
    ...runtime('mail'),
    ...runtime('react'),
    'h.ts': `export const h = (tag: string) => 'h ' + tag`,
    'view.tsx': `import { h } from './h'; const id = <T,>(value: T) => value; export default id(<b>text</b>);`,
    'c.ts': `export { default } from './view';`,
  };
  expect(await loaded({ ...files, 'tsconfig.json': tsconfig(options) })).toBe(text);
});

describe('in a process of its own', () => {
  const built = (file: string): string =>
    pathToFileURL(path.resolve(import.meta.dirname, '../..', file)).href;

  async function output(files: Files, ...flags: string[]): Promise<string> {
    using temp = tempFolder({
      'c.ts': `export default 'ours' as string`,
      'main.mjs': `const { importUserModule } = await import('${built('delivery/dist/support/modules/user-modules.js')}');
        console.log((await importUserModule(process.cwd() + '/c.ts')).default);`,
      ...files,
    });
    return (
      await promisify(execFile)(process.execPath, [...flags, 'main.mjs'], { cwd: temp.folder })
    ).stdout.trim();
  }

  test("without Oxc's binary, only a module with a class is refused", async () => {
    const omit = {
      'omit.cjs': `const Module = require('node:module'); const load = Module._load;
        Module._load = (id, ...rest) => load(id.replace('@oxc-transform/binding', 'absent'), ...rest);`,
    };
    expect(await output(omit, '--require', './omit.cjs')).toBe('ours');
    await expect(output({ ...omit, 'c.ts': FIELDS }, '--require', './omit.cjs')).rejects.toThrow(
      'npm install --include=optional',
    );
  });

  test("a thread's module follows the tsconfig too", async () => {
    const files = {
      'tsconfig.json': tsconfig({ ...LEGACY, target: 'es2021', paths: { '@/*': ['./src/*'] } }),
      'src/decorated.ts': DECORATED,
      'src/fields.ts': FIELDS,
      'handler.ts': `import a from '@/decorated'; import b from '@/fields'; export default () => { throw new Error(String([a, b])) };`,
      'main.mjs': `const { runPipeline } = await import('${built('strandline/dist/testing.js')}');
        const options = { threads: 1, retry: { attempts: 1 }, handle: new URL('./handler.ts', import.meta.url) };
        console.log((await runPipeline(options, [{ key: 'a' }])).failed[0].error.message);`,
    };
    expect(await output(files)).toBe('abc,1,3,base');
  });
});
