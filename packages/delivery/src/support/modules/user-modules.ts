import { existsSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { readTextFile } from '@strandline/core/files';
import type * as Jiti from 'jiti';
import { compile } from './compile.js';
import { choosingDefaults, withChooser } from './default-imports.js';
import { importingWithInterop, linking, virtualModules } from './link.js';
import { reportLoaded } from './loaded-files.js';
import { Project } from './project.js';
import { resolvedFrom } from './tsconfig.js';

export { reportLoaded, reportLoadedFilesTo } from './loaded-files.js';
export { readTsconfig } from './tsconfig.js';

const TYPESCRIPT = /\.[cm]?tsx?$/;
const EXTENSIONS = ['.js', '.mjs', '.cjs', '.ts', '.tsx', '.mts', '.cts', '.mtsx', '.ctsx', '.jsx'];

/** Imports a config in TypeScript or JavaScript. A TypeScript loader that the user has registered goes first. */
export async function importUserModule(file: string): Promise<unknown> {
  checkText(file);
  for (const load of TYPESCRIPT.test(file) ? registeredLoaders() : []) {
    try {
      const loaded = (await load(file)) as { readonly default?: { readonly __esModule?: unknown } } | null;
      // A module that was compiled to CommonJS has its exports one level deeper.
      return loaded?.default?.__esModule === true ? loaded.default : loaded;
    } catch (error) {
      // Loaders reject more than jiti does, such as a type error, or a top-level await in a CommonJS project.
      if (error instanceof Error && 'remedy' in error) throw error;
    }
  }
  return compileAndImport(file);
}

/** Warns of invalid text in a module, which Node would replace without a word. */
export function checkText(file: string): void {
  if (existsSync(file)) readTextFile(file);
}

/** Whether Node would run the module, but give its class fields another meaning than the project's build does. */
export function isMisreadByNode(file: string): boolean {
  return TYPESCRIPT.test(file) && registeredLoaders().length === 0 && Project.of(file).assignsFields;
}

/**
 * Node does not tell which hooks are registered. Where it cannot run TypeScript itself, an import shows whether a preloaded
 * module can. Where it can, only the name shows that the module is a loader, and not an agent for tracing.
 */
function registeredLoaders(): ((file: string) => unknown)[] {
  const require = createRequire(import.meta.url);
  const flags = nodeFlags();
  const hasImportHook = (process.features as { readonly typescript?: unknown }).typescript
    ? /--(?:import|(?:experimental-)?loader)[= ]\S*(?:\btsx\b|ts-node|swc|oxc|esbuild|jiti)/.test(flags)
    : /--(?:import|(?:experimental-)?loader)\b/.test(flags);
  return [
    ...(hasImportHook ? [(file: string): unknown => import(pathToFileURL(file).href)] : []),
    // oxlint-disable-next-line typescript/no-deprecated -- it is where ts-node and others still register
    ...('.ts' in require.extensions ? [require] : []),
  ];
}

function nodeFlags(): string {
  return [...process.execArgv, process.env['NODE_OPTIONS'] ?? ''].join(' ');
}

/**
 * Imports a module as the `tsconfig.json` of each file says. If the module cannot resolve `strandline`, as in the container
 * image or with a global installation, it gets the running copy.
 */
function compileAndImport(file: string): Promise<unknown> {
  // `import()` would first scan the whole library for its exports, which takes longer than loading it.
  const { createJiti } = createRequire(import.meta.url)('jiti') as typeof Jiti;
  const { transform } = createJiti(file, { fsCache: false }).options as Required<Jiti.JitiOptions>;
  const projects = new Map<string | null, Project>();
  const given = [...nodeFlags().matchAll(/(?:^|\s)(?:--conditions|-C)[= ]"?([^\s"]+)/g)].map(
    ([, name = '']) => name,
  );
  // An installed package goes first, as it does when Node runs the build. `paths` often maps it to its types or its sources.
  const resolve = (specifier: string, from: string, project: Project): string => {
    const find = (id: string, more?: Jiti.JitiResolveOptions): string | undefined =>
      jiti.esmResolve(id, { try: true, parentURL: pathToFileURL(from), ...more });
    // jiti does not know of Node's --conditions.
    const conditional =
      given.length === 0 ? undefined : find(specifier, { conditions: [...given, 'node', 'import'] });
    if (conditional !== undefined && conditional !== find(specifier)) return fileURLToPath(conditional);
    const candidates = project.candidates(specifier);
    if (candidates.length === 0 || isBuiltin(specifier) || find(specifier) !== undefined) return specifier;
    const found = candidates
      .map((id) => find(id))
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
      const project = Project.of(filename, projects);
      const source = sourceOf(module);
      const compiled = compile(filename, source, project);
      const plugins = [linking((specifier) => resolve(specifier, filename, project), compiled?.map)];
      const isCommonJs = project.isCommonJs(filename);
      if (isCommonJs) plugins.push(choosingDefaults);
      const result = transform({
        ...module,
        ...(compiled === null ? { source } : { source: compiled.code, ts: false }),
        babel: { ...module.babel, plugins, comments: compiled === null },
      });
      return { ...result, code: importingWithInterop(withChooser(result.code), isCommonJs) };
    },
  });
  return jiti.import(file);
}

/** Node and jiti read UTF-8, and replace invalid bytes, such as the byte order mark of UTF-16. jiti compiles every module that Node rejects. */
function sourceOf({ source, filename }: Jiti.TransformOptions): string {
  return source.includes('\uFFFD') && filename !== undefined ? readTextFile(filename) : source;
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
