import { createRequire } from 'node:module';
import path from 'node:path';
import { readTextFile } from '@strandline/core/files';
import type * as GetTsconfig from 'get-tsconfig';
import { PipelineError } from '../errors.js';

export type Tsconfig = GetTsconfig.TsConfigResult;

const files: GetTsconfig.Cache = new Map();

/** Most commands load no TypeScript. */
function library(): typeof GetTsconfig {
  return createRequire(import.meta.url)('get-tsconfig') as typeof GetTsconfig;
}

/** The nearest `tsconfig.json` of one of the user's modules. A library has none. */
export function findTsconfig(module: string): string | undefined {
  if (module.split(/[\\/]/).includes('node_modules')) return undefined;
  return library().findTsconfig(path.dirname(module), 'tsconfig.json', files);
}

/**
 * Merges a tsconfig with those that it extends.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function readTsconfig(file: string, cache = files): Tsconfig {
  const read = (one: string): Tsconfig => {
    const config = library().parseTsconfig(one, cache);
    // The library takes a file in UTF-16 for an empty one. Its cache has the text of each file that it has read.
    for (const [key, text] of cache)
      if (typeof text === 'string' && text.includes('\0') && cache.delete(key))
        readTextFile(key.replace(/^\w+:|:utf8$/g, ''));
    return { path: one, config };
  };
  try {
    const own = read(file);
    // Vite and Nx leave this file without sources, and keep the options in a file beside it.
    const part = own.config.references?.find((one) => /^(\.\/)?[^/]+\.json$/.test(one.path));
    return part && own.config.files?.length === 0 ? read(path.join(file, '..', part.path)) : own;
  } catch (cause) {
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `${file} decides how classes are compiled and aliases are resolved, and cannot be read: ${(cause as Error).message}`,
      'Correct it, or install or copy the file that it extends.',
      { cause },
    );
  }
}

/** The files that `paths` and `baseUrl` offer for an import, in order. */
export function aliasesOf(specifier: string, module: string): readonly string[] {
  const file = findTsconfig(module);
  return file === undefined ? [] : (library().createPathsMatcher(readTsconfig(file))?.(specifier) ?? []);
}
