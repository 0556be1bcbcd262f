import type { SourceIdentity } from '@strandline/core';
import { TablePattern } from '../options/table-pattern.js';
import type { Choice } from './choice.js';
import type { Survey, TableFacts, TableName } from './facts.js';
import type { Step } from './steps.js';

/** A database and the user that `init` connects as. */
export interface ConnectionTarget {
  readonly protocol: 'postgres' | 'mysql';
  /** Starts with `postgres://` or `mysql://`, as the sources require. It may contain a password. */
  readonly url: string;
  readonly user: string;
  /** `host:port/database`, without credentials. */
  readonly target: string;
}

/** Milliseconds allowed for connecting, and for each read-only query. */
export const QUERY_TIMEOUT = 10_000;
/** Milliseconds for a statement of the plan, which may have to wait for a lock. */
export const STATEMENT_TIMEOUT = 60_000;

/** Where the config puts the SQL store. */
export interface StorePlace {
  /** The option `schema` of `deadLetters`; null for the connection's own. */
  readonly schema: string | null;
  /** What the user should know about that. */
  readonly notes: readonly string[];
}

/** The operations that `init` needs from a server. Each call opens its own connection, because prompts between calls can take minutes. */
export interface Database {
  /**
   * Describes the server and its tables. Read-only.
   *
   * @param tables names or patterns to inspect, even if they do not look like an outbox
   */
  survey(tables: readonly string[]): Promise<Survey>;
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
  hasRole(role: string): Promise<boolean>;
  /**
   * Runs the steps that the connected user may run, in order. Throws `SETUP_STATEMENT` if the server refuses any.
   *
   * @param password the password of the new role
   * @param done called after each step
   */
  run(steps: readonly Step[], password: string | null, done: (step: Step) => void): Promise<void>;
}

/** Tests tables against a name or a pattern. In the default schema, a name with a dot also matches without quotes. */
export function tableMatcher(text: string, defaultSchema: string): (table: TableName) => boolean {
  const pattern = new TablePattern(text, defaultSchema);
  return (table) => pattern.matches(table) || (table.schema === defaultSchema && table.name === text);
}
