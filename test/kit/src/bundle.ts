import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, transformWithOxc, type Plugin } from 'vite';
import { BUILT_PROGRAMS, ROOT } from './programs.js';

/** Far longer than a run takes, so an older bundle was left by a run that was killed. */
const leftoverAgeMs = 24 * 3_600_000;

/** Libraries of many modules. Drivers are not among them: tests import those too, or replace them. */
const INLINED = ['zod', 'commander', 'hono', /^@hono\//, '@asteasolutions/zod-to-openapi', 'openapi3-ts'];

/** The entry point of worker threads. It must share the bundle's classes with the handlers that it loads. */
const THREAD = './thread.js';

/** A folder that is removed on disposal. */
export interface Bundle extends AsyncDisposable {
  readonly directory: string;
}

/**
 * Bundles the built library with the kit's programs and the libraries of many modules, because a run starts hundreds of
 * processes. The folder is a package named `strandline`, so a config below it imports the
 * same copy as the bundled command.
 */
export async function createBundle(): Promise<Bundle> {
  const bundles = path.join(ROOT, '.cache', 'bundles');
  await mkdir(bundles, { recursive: true });
  await removeLeftovers(bundles);
  const directory = await mkdtemp(path.join(bundles, 'run-'));
  const remove = (): Promise<void> => rm(directory, { recursive: true, force: true });
  try {
    await writeBundle(directory);
  } catch (error) {
    await remove();
    throw error;
  }
  return { directory, [Symbol.asyncDispose]: remove };
}

async function writeBundle(directory: string): Promise<void> {
  const library = path.join(ROOT, 'packages', 'strandline');
  const manifest = JSON.parse(await readFile(path.join(library, 'package.json'), 'utf8')) as {
    exports: Record<string, { default: string }>;
  };
  const input: Record<string, string> = {
    ...BUILT_PROGRAMS,
    thread: path.join(library, 'dist', THREAD),
  };
  const exports: Record<string, string> = {};
  for (const [subpath, { default: file }] of Object.entries(manifest.exports)) {
    const name = path.basename(file, '.js');
    input[name] = path.join(library, file);
    exports[subpath] = `./${name}.js`;
  }
  await build({
    configFile: false,
    root: ROOT,
    logLevel: 'error',
    plugins: [fileLocations(directory)],
    ssr: { noExternal: INLINED },
    build: {
      ssr: true,
      outDir: directory,
      target: 'node26',
      minify: false,
      rolldownOptions: { input, output: { comments: false } },
    },
  });
  await writeFile(
    path.join(directory, 'package.json'),
    JSON.stringify({ name: 'strandline', type: 'module', exports }),
  );
}

/** Lets bundled code find the files beside its original module, and start threads from the bundle. */
function fileLocations(directory: string): Plugin {
  const handler = async (code: string, file: string): Promise<string> => {
    const define = {
      'import.meta.url': JSON.stringify(pathToFileURL(file).href),
      'import.meta.filename': JSON.stringify(file),
      'import.meta.dirname': JSON.stringify(path.dirname(file)),
    };
    const linked = code.replaceAll(`"${THREAD}"`, () => JSON.stringify(path.join(directory, 'thread.js')));
    return (await transformWithOxc(linked, file, { define, sourcemap: false })).code;
  };
  return {
    name: 'file-locations',
    transform: { filter: { code: 'import.meta.', id: /\/packages\/[^/]+\/dist\// }, handler },
  };
}

async function removeLeftovers(bundles: string): Promise<void> {
  for (const name of await readdir(bundles)) {
    const directory = path.join(bundles, name);
    // Another run may remove it first.
    const { mtimeMs } = await stat(directory).catch(() => ({ mtimeMs: Infinity }));
    if (Date.now() - mtimeMs > leftoverAgeMs) await rm(directory, { recursive: true, force: true });
  }
}
