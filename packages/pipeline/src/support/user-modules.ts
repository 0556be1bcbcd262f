import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { decodeTextFile } from '@strandline/core';
import type * as Jiti from 'jiti';

/**
 * Imports a config or a handler module, by path or URL, in TypeScript or JavaScript. If the module cannot resolve
 * `strandline`, as in the container image or with a global installation, it gets the running copy.
 */
export async function importUserModule(file: string): Promise<unknown> {
  // `import()` would first scan the whole library for its exports, which takes longer than loading it.
  const { createJiti } = createRequire(import.meta.url)('jiti') as typeof Jiti;
  const { transform } = createJiti(file, { fsCache: false }).options as Required<Jiti.JitiOptions>;
  const jiti = createJiti(file, {
    // The cache is in a temporary folder that other users can read and write, and a config may contain a password.
    fsCache: false,
    // Interop makes a module look like its default export, so an exported promise would be awaited implicitly.
    interopDefault: false,
    transform: (module) => transform({ ...module, source: sourceOf(module) }),
    alias: resolvedFrom(file, 'strandline') === undefined ? ownEntryPoints() : {},
  });
  return jiti.import(file);
}

/** Node and jiti read UTF-8, in which the byte order mark of UTF-16 is invalid. jiti compiles every module that Node rejects. */
function sourceOf({ source, filename }: Jiti.TransformOptions): string {
  return source.startsWith('\uFFFD') && filename !== undefined
    ? decodeTextFile(readFileSync(filename))
    : source;
}

function ownEntryPoints(): Record<string, string> {
  const { exports } = createRequire(import.meta.url)('../../../../package.json') as { exports: object };
  const specifiers = Object.keys(exports).map((subpath) => `strandline${subpath.slice(1)}`);
  return Object.fromEntries(
    specifiers.flatMap((specifier) => {
      const resolved = resolvedFrom(import.meta.url, specifier);
      return resolved === undefined ? [] : [[specifier, resolved]];
    }),
  );
}

function resolvedFrom(file: string, specifier: string): string | undefined {
  try {
    return createRequire(file).resolve(specifier);
  } catch {
    return undefined;
  }
}
