import type { StoredOwner } from './checkpoint.js';
import type { DeadLetterStore } from './dead-letters.js';
import type { LogReaderRequest } from '../source/log-reader.js';
import type { OffsetSeed } from '../offsets/offset.js';
import type { SourceIdentity } from '../offsets/source-identity.js';
import type { Source } from '../source/source.js';

/*
 * What `postgres()` and `mysql()` offer beyond the port `Source`, for their SQL store and environment, for `setup` and for `testPipeline`.
 * None of it is public. The symbols are registered, because a config and a command may load different copies of this package.
 */

export const SOURCE_DATABASE: unique symbol = Symbol.for('strandline.sourceDatabase');
/** A source that has this member runs without a SQL store, unless `deadLetters` names one. It is for the helpers for tests. */
export const WITHOUT_STORE: unique symbol = Symbol.for('strandline.withoutStore');
/** A pipeline with a SQL store adds this member to each request. A user's wrapper of the source passes it on unawares. */
export const SOURCE_DEFAULTS: unique symbol = Symbol.for('strandline.sourceDefaults');
/** Likewise, an operation adds a signal that aborts when it ends. Its requests then share their sessions with one server. */
export const SOURCE_OPERATION: unique symbol = Symbol.for('strandline.sourceOperation');
/** The `server` that a source offers with its claim has this member: `IdentifiedDatabase.runningServer`, on the connection that is open. */
export const SOURCE_SERVER: unique symbol = Symbol.for('strandline.sourceServer');

/** Each call first checks where the store's address leads, which takes a login. An operation may have done that already. */
export interface OperationCheckpoints {
  /** @param operation `any server` is for a fact that a former primary knows as well, such as the name of the slot */
  load(pipeline: string, operation?: AbortSignal | 'any server'): Promise<StoredOwner | null>;
  /** @param operation null checks the address even inside one */
  server?(operation?: AbortSignal | null): Promise<string>;
  /** Throws `LETTERS_SCHEMA` if this user may not read the checkpoints. MySQL hides such a table, so `load` finds none. */
  refuseHidden?(): Promise<void>;
}

export interface SourceDefaults {
  readonly pipeline: string;
  /** The SQL store is on the source's connection, because the config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
  /** The identity that the pipeline last saved, which may be that of the database from which this one was copied. */
  savedIdentity(pipeline: string): Promise<SourceIdentity | null>;
}

export interface SourceDatabase {
  readonly kind: 'postgres' | 'mysql';
  /** A function, so that logging a source prints no password. */
  settings(): SourceSettings;
  /** A new SQL store on the source's connection: in Strandline's own schema, or among the application's tables. */
  store(place: 'own' | 'application'): DeadLetterStore;
  /** The schema, or on MySQL the database, in which `store('own')` lies for a database of this name. */
  storeSchema?(database: string): string;
  /** Needs only a login. */
  identify(request: Omit<LogReaderRequest, 'from'>): Promise<IdentifiedDatabase>;
  /** The connection's hosts with their ports, sorted and joined by commas. It has no credentials. */
  readonly address: string;
  /** A source of the same tables on another connection. */
  at(url: string): Source;
  /** A source of the same tables that starts from now, and shares no slot or server id with this one. */
  throwaway(publication: string | null): Source;
}

export interface SourceSettings {
  /** Null if the connection is given as the driver's options. */
  readonly url: string | null;
  readonly user: string | null;
  readonly password: string | null;
  readonly database: string | null;
  /** The names and patterns of `outbox` and `outboxes`, in that order. */
  readonly tables: readonly string[];
  readonly hasSeveral: boolean;
  /** It reads logical messages. They have no rows, so no comparison with a table shows a lost one. */
  readonly hasMessages?: boolean;
  /** Whether a table has `snapshotWhere`. */
  readonly hasSnapshotFilter?: boolean;
  /** On MySQL and MariaDB, the outbox if it lies in another database than the URL's. */
  readonly foreignTable?: string | undefined;
  /** The mapped columns, beginning with the first table's id. */
  readonly columns: readonly string[];
  /** The first start that the options ask for; null if they leave it open. */
  readonly start: 'now' | 'earliest' | 'snapshot' | null;
  readonly slot: string | null;
  readonly publication: string | null;
  readonly demands?: SourceDemands;
}

/** The options that add or waive a requirement on the server. Each database has some of them, and an absent one has its default. */
export interface SourceDemands {
  readonly metadata?: 'full' | 'minimal';
  readonly undecidedXa?: 'refuse' | 'ignore';
  /** MySQL's `start`, which unlike `firstStart` leaves no record. */
  readonly start?: SourceSettings['start'];
  readonly create?: boolean;
}

export interface IdentifiedDatabase {
  readonly name: string;
  /** Tells apart the databases of one name on different servers. On MySQL and MariaDB, a failover changes it. */
  readonly server: string;
  /** Equal for two connections exactly if they reach one running server. A restart changes it, and so does a disk copy. */
  readonly runningServer: string;
  /** Names this database and its cluster to `relate`, for the record of a pipeline that has no position yet. */
  readonly seed: OffsetSeed;
  /** Equal for two connections exactly if they reach the same database on the same running server. */
  readonly place: string;
  /** The user that has logged in, as the server names it. */
  readonly user?: string;
  /**
   * Whose position this is.
   *
   * - `same`: this database's, also from before a failover.
   * - `former`: that of a database that this one may have replaced. It has this name on another server, or its outbox is gone.
   * - `other`: that of any other database.
   */
  relate(saved: OffsetSeed): Promise<'same' | 'former' | 'other'>;
  /** For a config with a `foreignTable`: whether the URL's database has a table of that name too, which the config does not read. */
  hasOwnOutbox?(): Promise<boolean>;
  /** Whether the database has what a pipeline without a SQL store left there: the slot of its plain name, or its start record. */
  showsStart?(pipeline: string): Promise<boolean>;
  /** The name of a slot that a pipeline with a SQL store has created and read in this database; null if there is none. */
  usedSlot?(pipeline: string): Promise<string | null>;
}

/** What the built-in SQL store's lists offer beyond the port. */
export interface NotesOnce {
  /** Like `setNote`, but keeps an existing note. */
  addNote?(pipeline: string, list: string, note: string): Promise<void>;
}

export function databaseOf(source: unknown): SourceDatabase | undefined {
  return (source as { readonly [SOURCE_DATABASE]?: SourceDatabase } | null | undefined)?.[SOURCE_DATABASE];
}

export function needsStore(source: unknown): boolean {
  return !(WITHOUT_STORE in Object(source));
}

/** The option `schema` of `deadLetters()`; null without it, and undefined for a user's own store. */
export function schemaOf(store: DeadLetterStore): string | null | undefined {
  return (store as { readonly schema?: string | null }).schema;
}

export function defaultsOf(request: unknown): SourceDefaults | undefined {
  return (request as { readonly [SOURCE_DEFAULTS]?: SourceDefaults } | undefined)?.[SOURCE_DEFAULTS];
}

export function runningServerOf(server: unknown): Promise<string> | undefined {
  // oxlint-disable-next-line typescript/no-unnecessary-condition -- the rule overlooks that a member with a symbol as its key is optional
  return (server as { [SOURCE_SERVER]?(): Promise<string> } | undefined)?.[SOURCE_SERVER]?.();
}

export function operationOf(request: unknown): AbortSignal | undefined {
  return (request as { readonly [SOURCE_OPERATION]?: AbortSignal } | undefined)?.[SOURCE_OPERATION];
}
