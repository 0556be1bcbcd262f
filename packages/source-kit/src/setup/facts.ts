import type { OrderFacts } from '../table/known-order.js';

/** Reported by the server, because a URL's scheme does not distinguish MySQL from MariaDB. */
export type ServerKind = 'postgres' | 'mysql' | 'mariadb';

export interface ColumnFacts {
  readonly name: string;
  /** As the server prints it, in lower case: `character varying(255)`, `bigint unsigned`, `jsonb`. A domain has its base type. */
  readonly type: string;
  readonly nullable: boolean;
  /** The server assigns its values: serial, identity or auto_increment. */
  readonly isSerial?: boolean;
  /** A stored generated column of Postgres, which the publication must include explicitly. */
  readonly isGenerated?: boolean;
}

/** The kind of value that a column holds, judged by its type. */
export type Kind = 'json' | 'text' | 'bytes' | 'integer' | 'uuid' | 'time' | 'boolean' | 'number' | 'other';

const KINDS: readonly (readonly [RegExp, Kind])[] = [
  [/\[\]$/, 'other'],
  [/^jsonb?$/, 'json'],
  // Without a UUID type, MySQL and MariaDB tables use char(36) or binary(16).
  [/^(uuid|uniqueidentifier|(var)?char\(36\)|binary\(16\))$/, 'uuid'],
  [/^(tinyint\(1\)|bool|bit$|bit\(1\))/, 'boolean'],
  [
    /^(character|varchar|char|n?varchar|text|tinytext|mediumtext|longtext|citext|bpchar|enum|set|name)\b/,
    'text',
  ],
  [/^(bytea|blob|tinyblob|mediumblob|longblob|binary|varbinary|oid)\b/, 'bytes'],
  [/^(smallint|integer|bigint|int|tinyint|mediumint|int2|int4|int8)\b/, 'integer'],
  [/^(timestamp|date|time)/, 'time'],
  [/^(numeric|decimal|real|double|float|money)/, 'number'],
];

/** Whether the server prints values of this type in hexadecimal. An `oid` stands for the content of a large object. */
export function isBinary(type: string): boolean {
  return kindOf(type) === 'bytes' || type === 'binary(16)';
}

export function kindOf(type: string): Kind {
  return KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'other';
}

/** Cells by column name, in the text that the sources see. */
export type SampleRow = Readonly<Record<string, string | null>>;

/** A table as the catalog describes it. */
export interface TableFacts {
  readonly schema: string;
  readonly name: string;
  /** In table order, without the columns that the log omits (generated ones before Postgres 18). */
  readonly columns: readonly ColumnFacts[];
  readonly primaryKey: readonly string[];
  /** The columns of each unique index. */
  readonly uniqueKeys?: readonly (readonly string[])[];
  /** The table as `knownOrder` gets it from the source. */
  readonly order?: OrderFacts;
  /** The partitioning columns whose update would be logged as an insert, if they look like a mark of progress. */
  readonly progressColumns?: readonly string[];
  /** Absent until the table is sampled; null if its rows could not be read. */
  readonly sample?: readonly SampleRow[] | null;
  /** The server's estimate, or null if it has none. */
  readonly rows: number | null;
  /** Rows written since the statistics began; null where the server does not count them. */
  readonly writes: { readonly inserted: number; readonly updated: number; readonly deleted: number } | null;
  /** Set with the sample where the server has no `writes`: other evidence shows that rows get deleted. */
  readonly hasDeletes?: boolean;
  /** Why the log does not carry the table's rows unchanged, the SQL that fixes it, and who can run that. Null if it does. */
  readonly obstacle: {
    readonly what: string;
    readonly sql: string;
    readonly owner?: string | undefined;
  } | null;
}

export interface TableName {
  readonly schema: string;
  readonly name: string;
}

/** A server and its likely outbox tables, read within a time limit and the limits below. */
export interface Survey {
  readonly flavour: ServerKind;
  readonly version: string;
  /** The schema of unqualified table names. On MySQL this is the database. */
  readonly schema: string;
  readonly database: string;
  readonly user: string;
  /** Counts every table. `tables` holds only the inspected ones. */
  readonly tableCount: number;
  readonly tables: readonly TableFacts[];
  /** All tables that the requested names and patterns match, including those beyond `tables`. */
  readonly matches: readonly TableName[];
  /** Warnings to show before the pipeline first runs. */
  readonly notes: readonly string[];
}

/** The most tables that a survey inspects. It picks those whose names look most like an outbox's. */
export const MAX_INSPECTED_TABLES = 100;
/** The most table names that a survey reads. */
export const MAX_TABLE_NAMES = 100_000;
