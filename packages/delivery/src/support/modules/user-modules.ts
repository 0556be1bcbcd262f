/*
 * jiti runs the user's modules. Its option `tsconfigPaths` would apply one tsconfig to all packages of a monorepo, and put an alias
 * before an installed package of its name, so the imports are resolved here.
 */
import { createRequire, findPackageJSON, isBuiltin } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { readTextFile } from '@strandline/core/files';
import type * as Jiti from 'jiti';
import { compile } from './compile.js';
import { choosingDefaults } from './default-imports.js';
import { importingWithInterop, linking, virtualModules } from './link.js';
import { reportLoaded } from './loaded-files.js';
import { aliasesOf, findTsconfig } from './tsconfig.js';

export { reportLoaded, reportLoadedFilesTo } from './loaded-files.js';
export { readTsconfig } from './tsconfig.js';

const EXTENSIONS = ['.js', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts', '.mtsx', '.ctsx', '.jsx'];

/**
 * Imports a module in TypeScript or JavaScript, as the `tsconfig.json` of each file says. If the module cannot resolve `strandline`, as
 * in the container image or with a global installation, it gets the running copy.
 */
export function importUserModule(file: string): Promise<unknown> {
  reportLoaded(file);
  // Node would replace invalid bytes without a word.
  readTextFile(file);
  // `import()` would first scan the whole library for its exports, which takes longer than loading it.
  const { createJiti } = createRequire(import.meta.url)('jiti') as typeof Jiti;
  const { transform } = createJiti(file, { fsCache: false }).options as Required<Jiti.JitiOptions>;
  // An installed package goes first, as it does when Node runs the build. `paths` often maps it to its types or its sources.
  const resolve = (specifier: string, from: string): string => {
    const find = (id: string): string | undefined =>
      jiti.esmResolve(id, { try: true, parentURL: pathToFileURL(from) });
    if (specifier.startsWith('.') || isBuiltin(specifier) || find(specifier) !== undefined) return specifier;
    const found = aliasesOf(specifier, from)
      .map(find)
      .find((url) => url !== undefined && !/\.d\.[cm]?ts$/.test(url));
    return found === undefined ? specifier : fileURLToPath(found);
  };
  const jiti = createJiti(file, {
    // The cache is in a temporary folder that other users can read and write, and a config may contain a password.
    fsCache: false,
    // Interop makes a module look like its default export, so an exported promise would be awaited implicitly.
    interopDefault: false,
    extensions: [...EXTENSIONS],
    virtualModules,
    alias: resolvedFrom(file, 'strandline') === undefined ? ownEntryPoints() : {},
    transform(module) {
      const { filename = file } = module;
      reportLoaded(filename);
      const source = readTextFile(filename);
      const compiled = compile(filename, source);
      const plugins = [linking((specifier) => resolve(specifier, filename), compiled?.map)];
      const isCommonJs = isBuiltAsCommonJs(filename);
      if (isCommonJs) plugins.push(choosingDefaults);
      const result = transform({
        ...module,
        ...(compiled === null ? { source } : { source: compiled.code, ts: false }),
        babel: { ...module.babel, plugins, comments: compiled === null },
      });
      return { ...result, code: importingWithInterop(result.code, isCommonJs) };
    },
  });
  return jiti.import(file);
}

/** Whether the project's build would turn the module's imports into `require`. */
function isBuiltAsCommonJs(file: string): boolean {
  if (/\.m[jt]s$/.test(file) || findTsconfig(file) === undefined) return false;
  const manifest = findPackageJSON(pathToFileURL(file));
  return (
    file.endsWith('.cts') || manifest === undefined || !/"type"\s*:\s*"module"/.test(readTextFile(manifest))
  );
}

function ownEntryPoints(): Record<string, string> {
  const { exports } = createRequire(import.meta.url)('../../../../../package.json') as { exports: object };
  const specifiers = Object.keys(exports).map((subpath) => `strandline${subpath.slice(1)}`);
  return Object.fromEntries(
    specifiers.flatMap((specifier) => {
      const resolved = resolvedFrom(import.meta.url, specifier);
      return resolved === undefined ? [] : [[specifier, resolved]];
    }),
  );
}

/** What `require.resolve` finds for the module `file`; undefined if it finds nothing. */
function resolvedFrom(file: string, specifier: string): string | undefined {
  try {
    return createRequire(file).resolve(specifier);
  } catch {
    return undefined;
  }
}
