import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import type { DatabaseKind, NpmPackages } from '@strandline/test-kit';
import { expect } from 'vitest';

/** An entry of `application` in the JSON of `init`. */
export interface Advice {
  readonly tool: string | null;
  readonly why: string;
  readonly text: string | null;
}

/** An application with a table `orders`, whose team follows what `init` prints. Each method takes the URL of a database. */
export interface ToolProject {
  readonly folder: Folder;
  /** Applies the migrations that the project has. */
  migrate(url: string): Promise<unknown>;
  /** Creates the tables from the models alone, as for a test database. Absent if the migrations are made from the models anyway. */
  readonly push?: (url: string) => Promise<unknown>;
  /** Pastes the model and the setting, and adds the outbox's migration. */
  follow(advice: readonly Advice[], url: string): Promise<unknown>;
  /** Asks the tool for its next migration, and expects none. A tool that can change a database without one does that too. */
  expectNoChange(url: string): Promise<void>;
  /** Writes the events `{ n: 1 }` and `{ n: 2 }` of the key `a` through the model, and reads them back. */
  write(url: string): Promise<unknown>;
}

export type OpenProject = (kind: DatabaseKind, url: string) => Promise<ToolProject>;

/** The code of the one piece of advice that speaks of this. */
export function pasted(advice: readonly Advice[], about: RegExp): string {
  const found = advice.filter(({ why }) => about.test(why));
  expect(found, String(about)).toHaveLength(1);
  return found[0]?.text ?? '';
}

/** A project beside installed packages. */
export class Folder implements Disposable {
  static async create(packages: NpmPackages, dependencies: readonly string[] = []): Promise<Folder> {
    await packages.install();
    const root = await packages.directory();
    mkdirSync(path.join(root, 'apps'), { recursive: true });
    const folder = new Folder(mkdtempSync(path.join(root, 'apps', 'schema-')), root);
    const versions = await Promise.all(
      dependencies.map(async (name) => [name, await packages.versionOf(name)] as const),
    );
    folder.write(
      'package.json',
      JSON.stringify({ type: 'module', dependencies: Object.fromEntries(versions) }),
    );
    return folder;
  }

  private constructor(
    readonly path: string,
    readonly root: string,
  ) {}

  read(name: string): string {
    return readFileSync(path.join(this.path, name), 'utf8');
  }

  write(name: string, text: string): void {
    mkdirSync(path.dirname(path.join(this.path, name)), { recursive: true });
    writeFileSync(path.join(this.path, name), text);
  }

  /** Runs a program with this DATABASE_URL, and resolves with its output. */
  async run(
    url: string,
    { file, args }: { file: string; args: readonly string[] },
    variables: Readonly<Record<string, string>> = {},
  ): Promise<string> {
    const env = {
      ...process.env,
      ...variables,
      DATABASE_URL: url,
      NO_COLOR: '1',
      DO_NOT_TRACK: '1',
      // Prisma would download its engines, unless it is told of files that are there.
      CHECKPOINT_DISABLE: '1',
      PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
      PRISMA_QUERY_ENGINE_LIBRARY: process.execPath,
    };
    const running = promisify(execFile)(file, args, { cwd: this.path, env });
    running.child.stdin?.end();
    const { stdout, stderr } = await running.catch((error: unknown) => {
      throw new Error(`${String(error)}\n${(error as { stdout: string }).stdout}`);
    });
    return stdout + stderr;
  }

  /** Runs the command of an installed package. */
  bin(url: string, name: string, ...args: string[]): Promise<string> {
    return this.run(url, {
      file: process.execPath,
      args: [path.join(this.root, 'node_modules', '.bin', name), ...args],
    });
  }

  /** Runs TypeScript. */
  script(url: string, text: string): Promise<string> {
    this.write('script.ts', `${text}\nprocess.exit();`);
    const jiti = path.join(import.meta.dirname, '../../../../node_modules/.bin/jiti');
    return this.run(url, { file: process.execPath, args: [jiti, 'script.ts'] });
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}
