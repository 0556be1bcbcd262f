/**
 * The CommonJS build, for loaders that cannot `require` an ES module, such as Jest's.
 * Node and bundlers take the ES modules for `require` too.
 */
import { realpathSync, rmSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import path from 'node:path';
import { rolldown, type Plugin } from 'rolldown';
import { parseSync, Visitor } from 'rolldown/utils';
import { licenses } from './embed.js';
import { entryPoints, type Workspace } from './workspaces.js';

/** The build's folder, in the `dist` of the main workspace. */
export const COMMONJS = 'commonjs';
const ANY_REALM = '\0any-realm';

/**
 * Jest runs modules in a context with built-in classes of its own, so an error or a promise from Node is not an instance
 * of them. This build compares those classes by name.
 */
const ANY_REALM_SOURCE = `
export const ofAnyRealm = (type) => ({
  [Symbol.hasInstance](value) {
    if (value instanceof type) return true;
    if (typeof value !== 'object' || value === null) return false;
    for (let at = Object.getPrototypeOf(value); at !== null; at = Object.getPrototypeOf(at))
      if (Object.hasOwn(at, 'constructor') && at.constructor?.name === type.name) return true;
    return false;
  },
});`;
const BUILT_IN = /^(?:(?:Aggregate|Range|Syntax|Type)?Error|ArrayBuffer|Date|Promise|Uint8Array)$/;

/** Commander and Hono are ES modules only, so this build contains them, Hono's extensions and what those import. */
const CONTAINED = /^(?:commander$|hono(?:\/|$)|@hono\/)/;
/** The extensions import it too, and its classes must exist once. */
const SHARED = /^zod(?:\/|$)/;

/** Bundles the linked modules under `target` into a `.cjs` file for each entry point, and the chunks that they share. */
export async function buildCommonJs(main: Workspace, target: string): Promise<void> {
  const base = realpathSync(target);
  const chunks = path.join(base, main.folder, 'dist', COMMONJS);
  const plugin: Plugin = {
    name: 'adapt',
    resolveId(id, importer) {
      if (id === ANY_REALM) return id;
      if (id.startsWith('.') || id.startsWith('\0') || path.isAbsolute(id)) return null;
      if (isBuiltin(id) || SHARED.test(id)) return false;
      if (importer !== undefined && !importer.startsWith(path.join(base, main.folder) + path.sep))
        return null;
      // The target has no node_modules.
      return CONTAINED.test(id) ? this.resolve(id, import.meta.filename) : false;
    },
    load: (id) => (id === ANY_REALM ? ANY_REALM_SOURCE : null),
    transform: (code, id) =>
      id.startsWith('\0') || id.endsWith('.cjs')
        ? null
        : adapt(code, path.relative(chunks, id).replaceAll(path.sep, '/')),
  };
  const build = await rolldown({
    input: Object.fromEntries(
      entryPoints(main).map(({ stem }) => [path.basename(stem), path.join(base, `${stem}.js`)]),
    ),
    platform: 'node',
    tsconfig: false,
    plugins: [plugin],
  });
  try {
    rmSync(chunks, { recursive: true, force: true });
    await build.write({
      format: 'cjs',
      dir: chunks,
      entryFileNames: '[name].cjs',
      chunkFileNames: 'chunk-[name].cjs',
      // Jest has no `import()` without --experimental-vm-modules.
      dynamicImportInCjs: false,
      esModule: true,
      postFooter: ({ moduleIds }) =>
        licenses(moduleIds.filter((id) => !id.startsWith(path.join(base, main.folder)))),
      comments: { legal: true, annotation: false, jsdoc: false },
    });
  } finally {
    await build.close();
  }
}

/**
 * Replaces the built-in classes in a module's `instanceof` tests, and its `import.meta`. The module keeps the URL of its
 * `original`, given relative to the build's folder, from which it locates other files.
 */
function adapt(code: string, original: string): string | null {
  if (!/instanceof|import\.meta/.test(code)) return null;
  const url = `require('node:url').pathToFileURL(require('node:path').join(__dirname, ${JSON.stringify(original)})).href`;
  const edits: { start: number; end: number; text: string }[] = [];
  new Visitor({
    BinaryExpression({ operator, right }) {
      if (operator === 'instanceof' && right.type === 'Identifier' && BUILT_IN.test(right.name))
        edits.push({ start: right.start, end: right.end, text: `ofAnyRealm(${right.name})` });
    },
    MetaProperty({ meta, start, end }) {
      if (meta.name === 'import') edits.push({ start, end, text: `({ url: ${url} })` });
    },
  }).visit(parseSync(original, code).program);
  const adapted = edits
    .sort((a, b) => b.start - a.start)
    .reduce((before, { start, end, text }) => before.slice(0, start) + text + before.slice(end), code);
  return `import { ofAnyRealm } from ${JSON.stringify(ANY_REALM)};\n${adapted}`;
}
