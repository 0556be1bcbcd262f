import type { SourceIdentity } from '@strandline/core';
import { TablePattern } from '../options/table-pattern.js';
import type { Choice } from './choice.js';
import { SetupError } from './errors.js';
import type { Survey, TableFacts, TableName } from './facts.js';
import type { OutboxAccess } from './standard-outbox.js';
import type { Step } from './steps.js';

/** A database and the user that `init` connects as. */
export interface ConnectionTarget {
  readonly protocol: 'postgres' | 'mysql';
  /** Starts with `postgres://` or `mysql://`, as the sources require. It may contain a password. */
  readonly url: string;
  readonly user: string;
  /** `host:port/database`, without credentials. */
  readonly target: string;
  /** The end of `user` by which a gateway routes the login, such as `.branch`. Every login at this address needs it. */
  readonly suffix?: string;
}

/** Milliseconds allowed for connecting, and for each read-only query. */
export const QUERY_TIMEOUT = 10_000;
/** Milliseconds for a statement of the plan, which may have to wait for a lock. */
export const STATEMENT_TIMEOUT = 60_000;

/** Where the config puts the SQL store. */
export interface StorePlace {
  /** The option `schema` of `deadLetters`; null for the connection's own. */
  readonly schema: string | null;
  /** The store's tables, if they are among the application's. */
  readonly exposedTables?: readonly string[];
  /** What the user should know about that. */
  readonly notes: readonly string[];
}

/** The statements for a migration. They create no login, and do not depend on what exists already. */
export interface Script {
  readonly anywhere: readonly Step[];
  /** Those that name a database. */
  readonly here: readonly Step[];
}

/** The operations that `init` and `setup` need from a server. Each call opens its own connection, because prompts between calls can take minutes. */
export interface Database {
  /**
   * Describes the server and its tables. Read-only.
   *
   * @param tables names or patterns to inspect, even if they do not look like an outbox
   */
  survey(tables: readonly string[]): Promise<Survey>;
  /** The user that has logged in, as the server names it. */
  loginUser(): Promise<string>;
  /** The table with some of its rows. A user who may not read them gets a null sample and no error. */
  sample(table: TableFacts): Promise<TableFacts>;
  /** Where the steps of `missing` put the SQL store. Read-only. */
  storePlace(choice: Choice): Promise<StorePlace>;
  /**
   * The steps that the server still needs for a choice, in execution order. Read-only. Throws `SETUP_CHOICE` if the name is in use.
   *
   * @param saved the identity that a pipeline of this name has saved
   */
  missing(choice: Choice, saved?: SourceIdentity | null): Promise<readonly Step[]>;
  /**
   * For the standard outbox, before the steps of `missing` have run. Read-only.
   *
   * @param application the user in the application's URL; null if it is unknown
   */
  outboxAccess(choice: Choice, application: string | null): Promise<OutboxAccess>;
  script(choice: Choice): Promise<Script>;
  /** The role as a GRANT names it; null if it does not exist. */
  accountOf(role: string): Promise<string | null>;
  /** Whether the role was set up for the SQL store of this database. */
  hasStoreFor(role: string): Promise<boolean>;
  /** Throws `SETUP_TABLE` if this user cannot see all of their rows. */
  isEmpty(tables: readonly TableName[]): Promise<boolean>;
  /**
   * Runs the steps that the connected user may run, in order. Throws `SETUP_STATEMENT` if the server refuses any.
   *
   * @param password the password of the new role
   * @param done called after each step
   */
  run(steps: readonly Step[], password: string | null, done: (step: Step) => void): Promise<void>;
}

/** Implements `Database.isEmpty`. */
export async function areEmpty(
  tables: readonly TableName[],
  firstRow: (table: TableName) => Promise<readonly unknown[]>,
): Promise<boolean> {
  for (const table of tables) {
    const rows = await firstRow(table).catch((cause: unknown) => {
      throw new SetupError('SETUP_TABLE', `Cannot read ${table.name}.`, 'Grant select on it.', { cause });
    });
    if (rows.length > 0) return false;
  }
  return true;
}

/** Tests tables against a name or a pattern. In the default schema, a name with a dot also matches without quotes. */
export function tableMatcher(text: string, defaultSchema: string): (table: TableName) => boolean {
  const pattern = new TablePattern(text, defaultSchema);
  return (table) => pattern.matches(table) || (table.schema === defaultSchema && table.name === text);
}
