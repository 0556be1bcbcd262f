/**
 * Bundles the workspaces into this package's `dist`. Node spends more time finding, reading and linking their thousand
 * modules than running them, and every restart of a pipeline waits for that. All entry points share their chunks, so a
 * process has one copy of each module, and each `import()` still loads its code on first use.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { defineConfig, type Plugin } from 'rolldown';

const DIST = path.join(import.meta.dirname, 'dist');
const SOURCES = path.join(import.meta.dirname, 'src');

/** The modules that locate a file from their own URL: the path that each has, and the one that leads there from `dist`. */
const LOCATIONS: Readonly<Record<string, readonly [string, string]>> = {
  'delivery/dist/threads/thread.js': ["'@strandline/delivery/thread'", "'./thread.js'"],
  'delivery/dist/support/modules/user-modules.js': [
    "'../../../../../package.json'",
    "'../../../package.json'",
  ],
};

const relocate: Plugin = {
  name: 'relocate',
  transform(code: string, id: string): { code: string; map: null } | null {
    const location = LOCATIONS[path.relative(path.join(DIST, '..', '..'), id).replaceAll(path.sep, '/')];
    if (location === undefined) return null;
    if (!code.includes(location[0])) throw new Error(`${id} no longer has ${location[0]}. Update LOCATIONS.`);
    return { code: code.replace(...location), map: null };
  },
};

/** The input is the output of tsc. With its maps, those of the bundle lead to the TypeScript files. */
const inputMaps: Plugin = {
  name: 'input-maps',
  load: (id) =>
    id.endsWith('.js') && existsSync(`${id}.map`)
      ? { code: readFileSync(id, 'utf8'), map: readFileSync(`${id}.map`, 'utf8') }
      : null,
};

/** Packaging would ship the chunks of an earlier build. The folder also has the declarations, which must stay. */
const removeOldChunks: Plugin = {
  name: 'remove-old-chunks',
  renderStart(): void {
    for (const file of existsSync(DIST) ? readdirSync(DIST, { recursive: true, encoding: 'utf8' }) : [])
      if (/\.js(?:\.map)?$/.test(file)) rmSync(path.join(DIST, file));
  },
};

const entries = readdirSync(SOURCES).filter((file) => file.endsWith('.ts'));

export default defineConfig({
  input: {
    // `bundle-require` is among them. As a file of its own it runs before the libraries that need it, which a chunk imports first.
    ...Object.fromEntries(entries.map((file) => [path.basename(file, '.ts'), path.join(SOURCES, file)])),
    thread: '@strandline/delivery/thread',
  },
  platform: 'node',
  tsconfig: false,
  transform: { target: 'node26' },
  external: (id) => !id.startsWith('.') && !id.startsWith('@strandline/') && !path.isAbsolute(id),
  // Otherwise a library would be loaded even where the code that imports it has been left out.
  treeshake: { moduleSideEffects: 'no-external' },
  plugins: [inputMaps, relocate, removeOldChunks],
  output: {
    dir: DIST,
    chunkFileNames: 'chunk-[name].js',
    sourcemap: true,
    sourcemapExcludeSources: true,
    minifyInternalExports: false,
    // It would import `createRequire` by name, which the banner of many users' bundles declares.
    polyfillRequire: false,
    comments: { legal: true, annotation: true, jsdoc: false },
  },
});
