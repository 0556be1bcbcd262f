import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { importsOf, root, sourceFiles } from './imports.js';

/**
 * The packages that each package may import, as in ARCHITECTURE.md. Adapters do not know the pipeline, and the pipeline
 * knows no adapter.
 */
const ARROWS: Readonly<Record<string, string>> = {
  strandline: 'cli conformance telemetry pipeline postgres mysql kafka stores handlers source-kit sql core',
  // strandline.yaml composes the adapters, as a config in code does.
  cli: 'admin telemetry pipeline delivery postgres mysql kafka stores handlers source-kit sql core',
  conformance: 'stores core',
  admin: 'pipeline core',
  telemetry: 'pipeline delivery core outbox',
  pipeline: 'recovery delivery core outbox',
  recovery: 'delivery core',
  delivery: 'core outbox',
  // With `defaults`, the SQL store is on the source's connection.
  postgres: 'stores source-kit sql core',
  mysql: 'stores source-kit sql core',
  kafka: 'source-kit core outbox',
  stores: 'sql core',
  handlers: 'sql core outbox',
  'source-kit': 'sql core outbox',
  sql: 'core outbox',
  core: '',
  outbox: '',
};

const packages = readdirSync(path.join(root, 'packages'));

test('every package has its arrows written down', () => {
  expect(packages.toSorted()).toEqual(Object.keys(ARROWS).toSorted());
});

describe.each(packages)('%s', (name) => {
  const folder = path.join(root, 'packages', name);
  const files = sourceFiles(path.join(folder, 'src'));
  const manifest = JSON.parse(readFileSync(path.join(folder, 'package.json'), 'utf8')) as {
    dependencies?: Record<string, string>;
    peerDependencies?: Record<string, string>;
  };

  test('imports only the packages of ours that it may', () => {
    const ours = files
      .flatMap(importsOf)
      .filter((name) => /^(@strandline\/|strandline$)/.test(name))
      .map((name) => name.split('/')[1] ?? name);
    const allowed = [name, ...(ARROWS[name]?.split(' ') ?? [])];
    expect([...new Set(ours)].filter((other) => !allowed.includes(other))).toEqual([]);
  });

  test('imports only what its package.json lists', () => {
    const listed = new Set(Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }));
    const outside = files
      .flatMap(importsOf)
      .filter((name) => !name.startsWith('.') && !name.startsWith('node:'))
      .map((name) =>
        name
          .split('/')
          .slice(0, name.startsWith('@') ? 2 : 1)
          .join('/'),
      );
    listed.add(`@strandline/${name}`);
    expect(outside.filter((name) => !listed.has(name))).toEqual([]);
  });

  test('has no circle of files', () => {
    expect(circles(files)).toEqual([]);
  });
});

test.each(['packages/delivery/test', 'test/simulation/src/world'])('%s runs without recovery', (folder) => {
  const imports = sourceFiles(path.join(root, folder)).flatMap(importsOf);
  expect(
    imports.filter((name) =>
      /^strandline|[./]\/(?:pipeline|recovery)\/|^@strandline\/(?:pipeline|recovery)/.test(name),
    ),
  ).toEqual([]);
});

/** The folders of the console page, and the other folders that each may import. */
const PAGE: Readonly<Record<string, readonly string[]>> = {
  '': ['browser', 'keyboard', 'components', 'routing', 'state', 'views'],
  views: ['actions', 'api', 'attention', 'keyboard', 'components', 'routing', 'state', 'text'],
  components: ['actions', 'api', 'attention', 'browser', 'keyboard', 'routing', 'state', 'text'],
  actions: ['api', 'browser', 'state', 'text'],
  keyboard: ['browser', 'routing'],
  state: ['api', 'browser'],
  api: ['browser'],
  attention: ['text'],
  browser: [],
  routing: [],
  text: [],
};

describe('the console page', () => {
  const folder = path.join(root, 'packages/admin/page');
  const files = sourceFiles(folder).filter((file) => !file.endsWith('vite.config.ts'));

  test('imports only its bundled libraries and the types of the API', () => {
    const libraries = files.flatMap(importsOf).filter((name) => !name.startsWith('.'));
    expect(new Set(libraries)).toEqual(
      new Set([
        '@preact/signals',
        '@strandline/admin',
        'diff',
        'eventsource-parser/stream',
        'preact',
        'preact/hooks',
        'uplot',
      ]),
    );
  });

  test.each(Object.keys(PAGE))('the folder "%s" imports only the folders listed for it', (name) => {
    const inside = files.filter((file) => path.relative(folder, path.dirname(file)) === name);
    expect(inside).not.toEqual([]);
    const imported = inside.flatMap((file) =>
      importsOf(file)
        .filter((target) => target.startsWith('.'))
        .map((target) => path.relative(folder, path.dirname(path.resolve(path.dirname(file), target)))),
    );
    expect([...new Set(imported)].filter((other) => other !== name && !PAGE[name]?.includes(other))).toEqual(
      [],
    );
  });

  test('has no circle of files', () => {
    expect(circles(files)).toEqual([]);
  });
});

test('the core does no I/O and reads neither clock nor chance', () => {
  const src = path.join(root, 'packages/core/src');
  // These are separate entries and their own modules, which the rest of the core must not import.
  const isSeparate = (file: string): boolean =>
    /^(?:mistakes\/|(?:schemas|timing|files|config\/(?:parse-config|config-issues|nearest-name))\.)/.test(
      path.relative(src, file),
    );
  for (const file of sourceFiles(src)) {
    if (isSeparate(file)) continue;
    const imports = importsOf(file).filter((name) => !['bytes', 'ms'].includes(name));
    expect(
      imports.filter((name) => !name.startsWith('.') || isSeparate(path.join(path.dirname(file), name))),
      file,
    ).toEqual([]);
    // Comments may name what the code must not use. A promise that is rejected from the start waits for nothing.
    const code = readFileSync(file, 'utf8').replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '');
    expect(code, file).not.toMatch(
      /Date\.now|new Date|performance\.|Math\.random|setTimeout|setImmediate|Promise\.(?!reject)|await |process\./,
    );
  }
});

/** Circles of run-time imports: a type that two files share holds nothing up, but it may as well lie in one of them. */
function circles(files: readonly string[]): string[] {
  const edges = new Map(
    files.map((file) => [
      file,
      importsOf(file)
        .filter((name) => name.startsWith('.'))
        .map((name) => path.resolve(path.dirname(file), name.replace(/\.js$/, '.ts'))),
    ]),
  );
  const found: string[] = [];
  const done = new Set<string>();
  const visit = (file: string, trail: readonly string[]): void => {
    const start = trail.indexOf(file);
    if (start >= 0) {
      found.push([...trail.slice(start), file].map((step) => path.basename(step)).join(' → '));
      return;
    }
    if (done.has(file)) return;
    for (const next of edges.get(file) ?? []) visit(next, [...trail, file]);
    done.add(file);
  };
  for (const file of files) visit(file, []);
  return found;
}
