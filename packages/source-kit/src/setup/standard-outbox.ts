/* The table of the preset `strandline`. A set-up creates it if it is missing, but it belongs to the application. */
import { addCounter, migrationDdl, tableDdl } from '@strandline/outbox/internal/ddl';
import { printableSql, type QualifiedName } from '@strandline/sql';
import type { Choice } from './choice.js';
import type { ServerKind } from './facts.js';
import { statement, type Step } from './steps.js';

export { COUNTER } from '@strandline/outbox/internal/ddl';

export const OUTBOX_TABLE = 'strandline_outbox';

/** Stands for the application's user in a printed statement. */
export const UNKNOWN_USER = '<user>';

/** What the application needs in order to write to the standard outbox, and to migrate it. */
export interface OutboxAccess {
  /** There are none for a table that exists. */
  readonly steps: readonly Step[];
  /** Sentences with the statements that are left to the user. */
  readonly notes: readonly string[];
}

export function isStandardOutbox({ table, several }: Choice): boolean {
  return several === undefined && table.name === OUTBOX_TABLE;
}

/**
 * The steps that create the table. They have no effect if it exists.
 *
 * @param table a null schema is the session's own
 */
export function outboxTableSteps(flavour: ServerKind, table: QualifiedName): Step[] {
  const [create = '', ...rest] = tableDdl(flavour, table).map((sql) =>
    flavour === 'postgres' ? printableSql(sql) : sql,
  );
  return [
    statement(
      `${create};`,
      'The outbox. The application inserts an event in the same transaction as its change, and needs insert on this table.',
    ),
    ...rest.map((sql) => statement(`${sql};`, 'Lets pruning find old rows.')),
  ];
}

/** The statements that create it in the application's own migration. */
export function outboxMigration(flavour: ServerKind, table: QualifiedName): string[] {
  return migrationDdl(flavour, table).map((sql) => `${flavour === 'postgres' ? printableSql(sql) : sql};`);
}

/** The statements that add a counter to a table that exists. */
export function counterStatements(...request: Parameters<typeof addCounter>): string[] {
  return addCounter(...request).map((sql) => `${request[0] === 'postgres' ? printableSql(sql) : sql};`);
}

/** Whether the step is one of `outboxTableSteps`. */
export function createsOutbox({ text }: Step): boolean {
  return /^(do .* begin )?create (table|index) if not exists /s.test(text) && text.includes(OUTBOX_TABLE);
}

/** Puts the application's steps directly after the table's. After a later failure, the next run would find a table that it must not change. */
export function withAccess(steps: readonly Step[], access: OutboxAccess): Step[] {
  return steps.toSpliced(steps.findLastIndex(createsOutbox) + 1, 0, ...access.steps);
}
