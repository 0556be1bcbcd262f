import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Executor } from '@strandline/outbox';
import { ormPackages, type DatabaseKind, type NpmPackages } from '@strandline/test-kit';
import {
  batchInbox,
  inbox,
  type BatchContext,
  type BatchEffect,
  type Effect,
  type InboxAdapter,
  type InboxOptions,
} from 'strandline';
import { readPage } from '../../../docs/pages.js';
import { InboxDatabase, type BatchHandle, type Handle } from '../../shared/inbox-database.js';
import { ORM_SOURCES, type Orm } from './orm-sources.js';

export const orms = Object.keys(ORM_SOURCES) as Orm[];

/** Prisma 8 and the adapter of the guide are for Postgres alone. */
export const ormsOn = (kind: DatabaseKind): Orm[] =>
  orms.filter((orm) => !['adapter', 'prisma8'].includes(orm) || kind === 'postgres');

export const kindOf = (url: string): DatabaseKind => (url.startsWith('postgres') ? 'postgres' : 'mysql');

/** Nothing in it is unique but the id, so a repeated effect shows as a second row. */
export function paymentsTable(url: string): string {
  const id = kindOf(url) === 'postgres' ? 'serial' : 'int auto_increment';
  return `create table payments (id ${id} primary key, order_id varchar(191) not null, cents int not null)`;
}

export const ownSchemaOf = (db: InboxDatabase): string =>
  db.isPostgres ? 'strandline' : `strandline_${new URL(db.url).pathname.slice(1)}`;

export async function createDatabase(kind: DatabaseKind): Promise<InboxDatabase> {
  const db = await InboxDatabase.create(kind);
  await db.run(paymentsTable(db.url));
  await db.run(`INSERT INTO counters (k, n) VALUES ('a', 0), ('b', 0)`);
  return db;
}

export async function dropDatabase(db: InboxDatabase): Promise<void> {
  if (!db.isPostgres) await db.run(`DROP DATABASE IF EXISTS ${ownSchemaOf(db)}`);
  await db[Symbol.asyncDispose]();
}

/** The transaction of whichever ORM it is. */
export type Tx = Record<string, (...args: unknown[]) => unknown>;

/** The exports of an application's `db.ts` that tests use, beside those that the guide imports. */
interface Helpers {
  readonly client: InboxAdapter<Tx>;
  readonly pay: (tx: Tx, orderId: string, cents: number) => Promise<unknown>;
  readonly run: (tx: Tx, sql: string) => Promise<unknown>;
  /** Runs on the client, as the application's requests do. */
  readonly runAlone: (sql: string) => Promise<unknown>;
  readonly nested: (tx: Tx, work: (tx: Tx) => Promise<unknown>) => Promise<unknown>;
  readonly executor: (tx: Tx) => Executor;
  readonly close: () => Promise<unknown>;
}

export interface AppOptions {
  /** The size of its pool. Default: the library's own. */
  readonly connections?: number;
  /** Whether the pool of Kysely or Prisma lacks the listeners that the guide asks for. */
  readonly isDeaf?: boolean;
  /** Source text: further properties for the ORM's options, and for those of its driver. */
  readonly options?: string;
  readonly driver?: string;
  /** For Prisma on MySQL. */
  readonly useTextProtocol?: boolean;
  /** The name of the guide's example that is its handler. Default: the ORM's. */
  readonly example?: string;
  /** The installed libraries. Default: `ormPackages`. */
  readonly packages?: NpmPackages;
  /** Rewrites `db.ts` for a release that is set up differently. */
  readonly edit?: ((source: string) => string) | undefined;
}

/** The code of the guides' block that begins with `// <name>.ts`, or of the one with the pool's listeners. `shared` is Prisma's with `shareTransactions`. */
export function snippet(name: string | null): string {
  if (name === 'shared') return withSharing(snippet('prisma'));
  const blocks = ['guides/effects-once', 'guides/orms'].flatMap((page) => readPage(`docs/${page}.md`).blocks);
  const found = blocks.find(({ text }) => text.startsWith(name === null ? 'pool.on(' : `// ${name}.ts`));
  if (found === undefined) throw new Error(`The guides have no example for ${name ?? 'the listeners'}.`);
  return found.text;
}

function withSharing(handler: string): string {
  if (!handler.endsWith('});')) throw new Error(`This example does not end with its effect:\n${handler}`);
  return handler.replace(/\);$/, ', { shareTransactions: true });');
}

/** A project beside the installed ORMs: `db.ts`, and the guide's example as `handle.ts`. */
export class AppFolder implements Disposable {
  static async create(orm: Orm, url: string, given: AppOptions = {}): Promise<AppFolder> {
    const { connections, isDeaf, options = '', driver = '', packages = ormPackages } = given;
    await packages.install();
    const parent = path.join(await packages.directory(), 'apps');
    mkdirSync(parent, { recursive: true });
    const folder = new AppFolder(mkdtempSync(path.join(parent, `${orm}-`)));
    const listeners = isDeaf === true ? '' : snippet(null);
    folder.write('package.json', '{ "type": "module" }');
    const source = ORM_SOURCES[orm]({
      ...given,
      url,
      kind: kindOf(url),
      connections,
      listeners,
      options,
      driver,
    });
    folder.write('db.ts', given.edit?.(source) ?? source);
    folder.write('handle.ts', snippet(given.example ?? orm));
    return folder;
  }

  private constructor(readonly path: string) {}

  file(name: string): string {
    return path.join(this.path, name);
  }

  write(name: string, text: string): void {
    writeFileSync(this.file(name), text);
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

export interface OrmApp extends Helpers, AsyncDisposable {
  /** The guide's. */
  readonly handle: Handle;
  inbox(effect: Effect<Tx>, options?: InboxOptions): Handle;
  batchInbox(effect: BatchEffect<Tx, BatchContext>, options?: InboxOptions): BatchHandle;
}

/** Loads such a project into this process. */
export async function openApp(orm: Orm, url: string, options?: AppOptions): Promise<OrmApp> {
  const folder = await AppFolder.create(orm, url, options);
  const helpers = (await import(folder.file('db.ts'))) as Helpers;
  const { handle } = (await import(folder.file('handle.ts'))) as { handle: Handle };
  return {
    ...helpers,
    handle,
    inbox: (effect, given) => inbox(helpers.client, effect, given),
    batchInbox: (effect, given) => batchInbox(helpers.client, effect, given),
    async [Symbol.asyncDispose]() {
      await helpers.close();
      folder[Symbol.dispose]();
    },
  };
}
