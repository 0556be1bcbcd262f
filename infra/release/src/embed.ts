import { readdirSync, readFileSync } from 'node:fs';
import { builtinModules } from 'node:module';
import path from 'node:path';
import { rolldown, type Plugin } from 'rolldown';
import { esmExternalRequirePlugin } from 'rolldown/plugins';
import { readManifest, type Ranges } from './workspaces.js';

interface EmbeddedLibrary {
  /** The manifest leaves it out, and SECURITY.md names it. */
  readonly isUndeclared?: true;
  /** The packages that it imports from the installation. */
  readonly external?: readonly string[];
  /** The packages that it loads at run time if they are installed. */
  readonly optional?: Ranges;
  readonly alias?: Readonly<Record<string, string>>;
  /** Further entry points, which share the library's copy, and the names of their exports. */
  readonly entries?: Readonly<Record<string, RegExp>>;
}

/**
 * Libraries that a package runs from a copy of its own. They are ES modules only, which a CommonJS loader such as Jest's cannot load.
 * The manifest declares them all the same, so that `npm audit` sees them. Their workspaces pin them, so that it sees the copy's version.
 */
export const EMBEDDED: Readonly<Record<string, EmbeddedLibrary>> = {
  '@platformatic/kafka': {
    // Its schema registries would add 15 MB to each installation, and the copy has none of them.
    isUndeclared: true,
    optional: { '@node-rs/crc32': '^1.10.6' },
    // The main entry reads a WebAssembly file, which a user's bundle would lack.
    alias: { '@platformatic/wasm-utils': '@platformatic/wasm-utils/bundled' },
    // The main entry's codecs are deprecated, and load files at run time.
    entries: { '@platformatic/kafka/apis': /V\d+$/ },
  },
  // This also gives it the pinned mysql2, whose private fields we use.
  '@vlasky/zongji': { external: ['mysql2'] },
  uuid: {},
};

/** The embedded library that an import names, if any. */
export function embeddedLibraryOf(specifier: string): string | undefined {
  return Object.keys(EMBEDDED).find(
    (name) => name === specifier || specifier in (EMBEDDED[name]?.entries ?? {}),
  );
}

/** The path of an embedded library's module, for the build in `folder` that imports it. */
export function embeddedFile(folder: string, library: string): string {
  return `${folder}/dist/embedded/${library.replace('@', '').replace('/', '-')}.js`;
}

/** One module with the given exports of a library and the code that they need, followed by the licenses. */
export async function embed(from: string, library: string, names: readonly string[]): Promise<string> {
  const { external = [], alias = {}, entries = {} } = EMBEDDED[library] ?? {};
  const sourceOf = (name: string): string =>
    Object.entries(entries).find(([, exported]) => exported.test(name))?.[0] ?? library;
  const entry = path.join(from, 'embedded-entry.js');
  const plugin: Plugin = {
    name: 'embed',
    resolveId: (id) => (id === entry ? id : null),
    load: (id) =>
      id === entry ? names.map((name) => `export { ${name} } from '${sourceOf(name)}';`).join('\n') : null,
    // The banner of many ES module bundles declares `createRequire`, and a second import of the name is a syntax error.
    transform: (code) =>
      code.includes(NAMED_IMPORT)
        ? code
            .replace(NAMED_IMPORT, "import nodeModule from 'node:module';")
            .replaceAll('createRequire(', 'nodeModule.createRequire(')
        : null,
  };
  const build = await rolldown({
    input: entry,
    platform: 'node',
    tsconfig: false,
    resolve: { alias: { ...alias } },
    // Drops the modules whose exports are unused, such as Kafka's producer, consumer and schema registry.
    treeshake: { moduleSideEffects: false },
    // CommonJS dependencies get their `require` calls turned into imports.
    plugins: [plugin, esmExternalRequirePlugin({ external: [/^node:/, ...builtinModules, ...external] })],
  });
  try {
    const { output } = await build.generate({ format: 'esm', polyfillRequire: false });
    const [{ code, modules }] = output;
    const used = Object.entries(modules).filter(([, { renderedLength }]) => renderedLength > 0);
    return `${code}\n${licenses(used.map(([id]) => id))}`;
  } finally {
    await build.close();
  }
}

const NAMED_IMPORT = "import { createRequire } from 'node:module';";
const PACKAGE_FOLDER = /^.*[\\/]node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/;

/** The licenses of the packages that contain these modules, as comments. */
export function licenses(modules: readonly string[]): string {
  const folders = new Set(modules.flatMap((id) => PACKAGE_FOLDER.exec(id) ?? []));
  return [...folders]
    .sort()
    .map((folder) => {
      const { name, version } = readManifest(folder);
      const files = readdirSync(folder).filter((file) => /^(?:licen[cs]e|notice)/i.test(file));
      if (files.length === 0) throw new Error(`Cannot embed ${name}: it has no license file.`);
      const text = files.map((file) => readFileSync(path.join(folder, file), 'utf8')).join('\n');
      return `/*! ${name} ${version}\n\n${text.replaceAll('*/', '* /')}*/\n`;
    })
    .join('');
}
