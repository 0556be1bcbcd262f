import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';

const DISTRIBUTED = ['strandline', 'outbox'];

interface Manifest {
  readonly name: string;
  readonly private?: boolean;
  readonly exports: Readonly<Record<string, { readonly types: string }>>;
}

export interface SourceFile {
  readonly text: string;
  /** The path of the declaration file built from it. */
  readonly declaration: string;
}

/** A built checkout of any commit. */
export class Checkout {
  readonly #packages: string;
  /** Loads a built module as the CLI resolves it. */
  readonly load: (specifier: string) => unknown;

  constructor(root: string) {
    this.#packages = path.resolve(root, 'packages');
    this.load = createRequire(path.join(this.#packages, 'cli', 'package.json'));
  }

  /** Each specifier that users can import, with its declaration file. */
  entryPoints(): { specifier: string; file: string }[] {
    return DISTRIBUTED.flatMap((folder) => {
      const { name, exports } = this.#manifest(folder);
      return Object.entries(exports)
        .filter(([subpath]) => !subpath.startsWith('./internal/'))
        .map(([subpath, { types }]) => ({
          specifier: path.posix.join(name, subpath),
          file: path.join(this.#packages, folder, types),
        }));
    });
  }

  sources(): SourceFile[] {
    return readdirSync(this.#packages)
      .filter(
        (folder) => existsSync(path.join(this.#packages, folder, 'src')) && !this.#manifest(folder).private,
      )
      .map((folder) => path.join(this.#packages, folder))
      .flatMap((folder) =>
        readdirSync(path.join(folder, 'src'), { recursive: true, encoding: 'utf8' })
          .filter((file) => /(?<!\.d)\.ts$/.test(file))
          .map((file) => ({
            text: readFileSync(path.join(folder, 'src', file), 'utf8'),
            declaration: path.join(folder, 'dist', file.replace(/\.ts$/, '.d.ts')),
          })),
      );
  }

  #manifest(folder: string): Manifest {
    return JSON.parse(readFileSync(path.join(this.#packages, folder, 'package.json'), 'utf8')) as Manifest;
  }
}
