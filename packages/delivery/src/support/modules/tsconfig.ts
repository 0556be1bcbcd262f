import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { readTextFile } from '@strandline/core/files';
import type * as Jsonc from 'jsonc-parser';

/** The options that decide what a module imports and how it behaves. Paths are absolute. */
export interface CompilerOptions {
  readonly target?: string;
  readonly module?: string;
  readonly baseUrl?: string;
  readonly paths?: Readonly<Record<string, readonly string[]>>;
  readonly experimentalDecorators?: boolean;
  readonly emitDecoratorMetadata?: boolean;
  readonly useDefineForClassFields?: boolean;
  readonly strict?: boolean;
  readonly strictNullChecks?: boolean;
  readonly jsx?: string;
  readonly jsxFactory?: string;
  readonly jsxFragmentFactory?: string;
  readonly jsxImportSource?: string;
  readonly allowJs?: boolean;
  readonly noEmit?: boolean;
  readonly outDir?: string;
}

/** A tsconfig, merged with those that it extends. Paths and patterns are absolute. */
export interface Tsconfig {
  readonly compilerOptions: CompilerOptions;
  readonly files?: readonly string[];
  readonly include?: readonly string[];
  readonly exclude?: readonly string[];
  /** The folder of the file that has `paths`. Without `baseUrl`, they are relative to it. */
  readonly pathsBase?: string;
  /** False if a part could not be read, so an option that is absent may in fact be set. */
  readonly isWhole: boolean;
}

interface TsconfigText extends Partial<Tsconfig> {
  readonly extends?: string | readonly string[];
  readonly references?: readonly { readonly path: string }[];
}

const UNREADABLE: Tsconfig = { compilerOptions: {}, isWhole: false };

/**
 * Never throws. A production image often lacks the package that `extends` names, and the rest of the chain must still apply.
 * The libraries for this job fail as a whole there.
 *
 * @param extending the files that have led to this one, outermost first
 */
export function readTsconfig(file: string, extending: readonly string[] = []): Tsconfig {
  if (extending.includes(file)) return UNREADABLE;
  try {
    const { parse } = createRequire(import.meta.url)('jsonc-parser') as typeof Jsonc;
    const own = (parse(readTextFile(file)) ?? {}) as TsconfigText;
    const folder = path.dirname(file);
    const absolute = (name: string): string =>
      path.resolve(folder, name.replace('${configDir}', path.dirname(extending[0] ?? file)));
    // Vite and Nx leave this file without sources, and keep the options in a file beside it.
    const part =
      own.files?.length === 0 && own.references?.find((one) => /^(\.\/)?[^/]+\.json$/.test(one.path));
    if (extending.length === 0 && part) return readTsconfig(absolute(part.path), [`${file}#`]);
    const bases = [own.extends ?? []].flat().map((name) => readBase(name, file, [...extending, file]));
    const { baseUrl, outDir, paths } = own.compilerOptions ?? {};
    const last: Tsconfig = {
      compilerOptions: {
        ...own.compilerOptions,
        ...(baseUrl && { baseUrl: absolute(baseUrl) }),
        ...(outDir && { outDir: absolute(outDir) }),
      },
      ...(own.files && { files: own.files.map(absolute) }),
      ...(own.include && { include: own.include.map(absolute) }),
      ...(own.exclude && { exclude: own.exclude.map(absolute) }),
      ...(paths && { pathsBase: folder }),
      isWhole: true,
    };
    return [...bases, last].reduce((base, next) => ({
      ...base,
      ...next,
      compilerOptions: { ...base.compilerOptions, ...next.compilerOptions },
      isWhole: base.isWhole && next.isWhole,
    }));
  } catch {
    return UNREADABLE;
  }
}

function readBase(name: string, from: string, extending: readonly string[]): Tsconfig {
  const file = [name, `${name}.json`, `${name}/tsconfig.json`]
    .map((candidate) => resolvedFrom(from, candidate))
    .find((found) => found?.endsWith('.json'));
  return file === undefined ? UNREADABLE : readTsconfig(file, extending);
}

/** The file of this name in the folder or the nearest one above it. */
export function nearest(name: string, folder: string): string | null {
  const file = path.join(folder, name);
  if (existsSync(file)) return file;
  return path.dirname(folder) === folder ? null : nearest(name, path.dirname(folder));
}

/** What `require.resolve` finds for the module `file`; undefined if it finds nothing. */
export function resolvedFrom(file: string, specifier: string): string | undefined {
  try {
    return createRequire(file).resolve(specifier);
  } catch {
    return undefined;
  }
}
