import { readFileSync } from 'node:fs';
import path from 'node:path';
import { decodeTextFile } from '@strandline/core';
import { nearest, readTsconfig, type CompilerOptions, type Tsconfig } from './tsconfig.js';

/** Before ES2022, TypeScript assigns class fields in the constructor, and leaves out those without a value. */
const OLD_TARGET = /^es(3|5|6|201\d|202[01])$/i;

/** What the nearest `tsconfig.json` says about a module. Without one, or where it cannot be read, decorators are of the legacy kind. */
export class Project {
  readonly options: CompilerOptions;
  readonly #folder: string | null;
  readonly #tsconfig: Tsconfig | null;

  private constructor(file: string | null) {
    this.#folder = file && path.dirname(file);
    this.#tsconfig = file === null ? null : readTsconfig(file);
    const assumed = { experimentalDecorators: true, emitDecoratorMetadata: true };
    this.options = { ...(this.#tsconfig?.isWhole !== true && assumed), ...this.#tsconfig?.compilerOptions };
  }

  /** @param known the projects that have been read, by their tsconfig */
  static of(file: string, known = new Map<string | null, Project>()): Project {
    const isLibrary = file.split(/[\\/]/).includes('node_modules');
    const tsconfig = isLibrary ? null : nearest('tsconfig.json', path.dirname(file));
    const project = known.get(tsconfig) ?? new Project(tsconfig);
    known.set(tsconfig, project);
    return project;
  }

  /** Whether class fields follow TypeScript's old rules instead of JavaScript's. */
  get assignsFields(): boolean {
    return !(this.options.useDefineForClassFields ?? !OLD_TARGET.test(this.options.target ?? ''));
  }

  /** Whether the project's build would turn the module's imports into `require`. */
  isCommonJs(file: string): boolean {
    if (this.#tsconfig === null || /\.m[jt]s$/.test(file)) return false;
    const manifest = nearest('package.json', path.dirname(file));
    return (
      file.endsWith('.cts') ||
      manifest === null ||
      !/"type"\s*:\s*"module"/.test(decodeTextFile(readFileSync(manifest)))
    );
  }

  /** The files that `paths` and `baseUrl` offer for an import, in order. */
  candidates(specifier: string): readonly string[] {
    const { paths, baseUrl } = this.options;
    if (!(paths ?? baseUrl) || /^(\.|node:)/.test(specifier) || path.isAbsolute(specifier)) return [];
    const [match] = Object.entries(paths ?? {})
      .flatMap(([pattern, targets]) => {
        const [before = '', after] = pattern.split('*');
        if (after === undefined) return pattern === specifier ? [{ targets, star: '', rank: Infinity }] : [];
        if (!specifier.startsWith(before) || !specifier.slice(before.length).endsWith(after)) return [];
        const star = specifier.slice(before.length, specifier.length - after.length);
        return [{ targets, star, rank: before.length }];
      })
      .sort((a, b) => b.rank - a.rank);
    const aliased = [match?.targets ?? []].flat().map((target) =>
      path.resolve(
        baseUrl ?? this.#tsconfig?.pathsBase ?? '',
        target.replace('${configDir}', this.#folder ?? '').replace('*', () => match?.star ?? ''),
      ),
    );
    return baseUrl ? [...aliased, path.resolve(baseUrl, specifier)] : aliased;
  }
}
