import type { SourceDemands, SourceIdentity } from '@strandline/core';
import { messageOf, OWN_SCHEMA } from '@strandline/sql';
import { SetupError } from './errors.js';
import type { Field } from '../options/outbox-field.js';
import { tableLabel } from '../options/table-name.js';
import { TablePattern } from '../options/table-pattern.js';
import type { TableName } from './facts.js';

export type Start = 'now' | 'snapshot' | 'earliest';

/** A column name, or a column with a path or a format, as the config writes it. */
export type MappedField = string | Field;

/** The columns that hold each field of an event: the `outbox` option of a source. */
export interface Mapping {
  readonly id: MappedField;
  /** One field or several. */
  readonly key: readonly MappedField[];
  readonly type: MappedField | null;
  readonly payload: MappedField | null;
  readonly payloadFormat?: 'json' | 'auto';
  readonly headers: MappedField | null;
}

/** The decisions of `init`, from which it writes the config and plans the server's setup. */
export interface Choice {
  /** The pipeline's name. */
  readonly name: string;
  readonly table: TableName;
  /**
   * For several tables with the layout of `table`: qualified names and patterns, and the tables that match now. Both are empty for a
   * pipeline that reads only logical messages, whose `table` has no name.
   */
  readonly several?:
    | { readonly patterns: readonly string[]; readonly matches: readonly TableName[] }
    | undefined;
  /** Mapped columns that need more than `select` on the table. */
  readonly reads?: { readonly largeObjects: boolean; readonly generatedColumns: boolean } | undefined;
  /** Whether `init` creates the table. */
  readonly create: boolean;
  readonly mapping: Mapping;
  readonly start: Start;
  /** For a start snapshot: which existing rows it delivers, and in which order. */
  readonly snapshotWhere?: string | undefined;
  readonly snapshotOrder?: readonly string[] | undefined;
  /** The user that the pipeline logs in as. */
  readonly role: string;
  /** False if the config's SQL store is in a place whose grants are left to the user. */
  readonly deadLetters: boolean;
  /** The options of an existing config's source that add or waive a requirement. */
  readonly demands?: SourceDemands | undefined;
  /** The pipeline is past its first start, and no longer needs what only that does. */
  readonly hasRun?: boolean | undefined;
  /** The other pipelines of the config, for which the server must have room too. */
  readonly others?: readonly Choice[] | undefined;
  /** The names that an existing config gives. A null `storeSchema` is the connection's own. */
  readonly slot?: string | undefined;
  readonly publication?: string | undefined;
  readonly storeSchema?: string | null | undefined;
  /** Set only if the user has asked for it: the pipeline's option `prune`. */
  readonly prune?: { readonly keep: string; readonly createdAt: string } | undefined;
}

/** Every table that the pipeline reads at its first start. */
export function tablesOf({ table, several }: Choice): readonly TableName[] {
  return several?.matches ?? [table];
}

/** The patterns that can also match tables that are created later. */
export function wildcardsOf({ table, several }: Choice): readonly TablePattern[] {
  return (several?.patterns ?? [])
    .map((text) => new TablePattern(text, table.schema))
    .filter((pattern) => pattern.table === null);
}

/** The fields with which the pipeline's offsets will name its tables. */
export function tableFieldsOf({ table, several }: Choice): SourceIdentity {
  if (several === undefined) return { table: tableLabel(table) };
  return {
    outboxes: JSON.stringify(several.patterns.map((text) => new TablePattern(text, table.schema).text)),
  };
}

/**
 * For a name under which other tables were read. The servers cannot tell a second pipeline from a changed one.
 *
 * @param advice what to do if it is the same pipeline after all
 */
export function nameInUse(
  { name }: Choice,
  problem: string,
  advice = 'Give it its former tables again.',
): SetupError {
  const remedy = `If this is the same pipeline, keep its name, or its undelivered events would be skipped. ${advice} If it is a second one that has never run, name it differently, in the config or with init --name.`;
  return new SetupError('SETUP_CHOICE', `The pipeline name ${name} is in use: ${problem}.`, remedy);
}

/** The Postgres schema of the dead-letter tables. The pipeline's role may create tables there and nowhere else. */
export const DEAD_LETTER_SCHEMA = OWN_SCHEMA;

/**
 * Lets the server parse `snapshotWhere`, so that a mistake is reported before a config is written.
 *
 * @param query selects no rows of the table with this condition
 * @param isInvalid whether an error is about the condition, and not about privileges or the connection
 */
export async function checkSnapshotFilter(
  { snapshotWhere, create }: Choice,
  query: (condition: string) => Promise<unknown>,
  isInvalid: (error: unknown) => boolean,
): Promise<void> {
  if (snapshotWhere === undefined || create) return;
  try {
    await query(`(${snapshotWhere}\n)`);
  } catch (cause) {
    // This user may lack the right to read the table. The pipeline checks again when it starts.
    if (!isInvalid(cause)) return;
    throw new SetupError(
      'SETUP_CHOICE',
      `--snapshot-where is not a valid condition (${messageOf(cause)}).`,
      "Write what would follow WHERE, such as 'processed_at is null'. Put strings in single quotes.",
      { cause },
    );
  }
}
