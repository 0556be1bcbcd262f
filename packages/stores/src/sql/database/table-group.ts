import { privateTable, type Migration } from '@strandline/sql';
import type { Dialect } from './dialect.js';

/** The location of a SQL store's tables. */
export interface Namespace {
  /** The database's name, for errors. */
  readonly name: string;
  /** Null for the connection's default. */
  readonly schema: string | null;
  readonly prefix: string;
  readonly dialect: Dialect;
  /** A missing schema is created with the tables. One that the user has named may be misspelled, and is not. */
  readonly createsSchema?: boolean;
}

export interface GroupTable {
  /** Without the prefix; at most 32 characters. */
  readonly name: string;
  /** Selects one pipeline's rows, with one `?` for `hashOf(pipeline)`. Default: `pipeline_hash = ?`. */
  readonly ofPipeline?: (namespace: Namespace) => string;
}

/**
 * Tables that share one version. Groups are versioned separately because a release refuses tables that are newer than
 * it knows: a new group does not disturb the older processes of a rolling upgrade.
 */
export interface TableGroup {
  /** As in "the history tables". */
  readonly name: string;
  /** Names the migration lock: at most 50 characters, and the same in every release. */
  readonly lock: string;
  /**
   * In the order of creation and of deletion. The last table is the version marker: it has a few rows for each
   * pipeline, and a column `version` whose default is the group's version.
   */
  readonly tables: readonly GroupTable[];
  /** It has events that exist nowhere else, so a table that has disappeared is not created again. */
  readonly hasEvents?: true;
  migrations(namespace: Namespace): readonly Migration[];
}

/** The group that every store has. Errors about missing or unusable tables quote its `ddl`. */
export interface BaseGroup extends TableGroup {
  ddl(namespace: Namespace): readonly string[];
}

/** The quoted and qualified name of a table. */
export function tableName({ schema, prefix, dialect }: Namespace, name: string): string {
  return [...(schema === null ? [] : [schema]), prefix + name]
    .map((part) => dialect.quoteName(part))
    .join('.');
}

/** The first migration of a group: runs `ddl`, whose statements say `if not exists`, while any table is missing. */
export function createTables(group: TableGroup, { prefix }: Namespace, ddl: readonly string[]): Migration {
  return {
    version: 1,
    description: `create the ${group.name} tables`,
    pending: ({ catalog }) =>
      group.tables.every(({ name }) => catalog.has(prefix + name)) ? [] : ddl.map(withoutPublicAccess),
  };
}

/** The beginning of a statement that creates a table on Postgres, up to its quoted name. MySQL's names have backquotes. */
const CREATES_TABLE = /^create (?:unlogged )?table if not exists ((?:"[^"]*"\.?)+)/;

/** On Postgres, keeps a table that the statement creates from inheriting privileges for public roles. */
export function withoutPublicAccess(statement: string): string {
  const [head = '', table] = CREATES_TABLE.exec(statement) ?? [];
  const identity = /(\w+) \w+ generated always as identity/.exec(statement.slice(head.length))?.[1];
  return table === undefined ? statement : privateTable(statement, table, identity);
}
