import {
  advise,
  givingUp,
  question,
  strandline,
  type IdentityMismatch,
  type Remedy,
  type RemedyLike,
  type SourceIdentity,
} from '@strandline/core';
import { listTables, savedPatterns } from './outbox-set.js';

/**
 * Describes the tables of another pipeline, if the saved offset is one's. Null if it may be this config's.
 *
 * Pipelines with one name share their offset, lock, history and dead letters, and each would move them past the other's events.
 * Only the tables tell them apart, and a pipeline's tables may change: entries of `outboxes` come and go, and a table is renamed or
 * swapped. So an offset is another pipeline's only if its tables are still there, and this config reads none of them.
 *
 * @param now `table` and `outboxes`, as they would be saved
 * @param remaining lists the tables of the saved offset that are still there, as `schema.table`
 */
export async function otherPipelineTables(
  saved: SourceIdentity,
  now: SourceIdentity,
  remaining: () => Promise<readonly string[]>,
): Promise<string | null> {
  const entries = new Set(savedPatterns(now).map(({ text }) => text));
  if (savedPatterns(saved).some(({ text }) => entries.has(text)) || readsTable(now)(saved['table'] ?? ''))
    return null;
  const tables = await remaining();
  return tables.length === 0 || tables.some(readsTable(now)) ? null : listTables(tables);
}

/** Tests whether the pipeline with this identity reads a table, given as `schema.table`. */
export function readsTable(identity: SourceIdentity): (label: string) => boolean {
  // MySQL may fold the case of names.
  const patterns = savedPatterns(identity, identity['source'] === 'mysql');
  return (label) =>
    (label !== '' && label === identity['table']) || patterns.some((one) => one.matchesLabel(label));
}

/** For a command that has found `otherPipelineTables`. An operator may still move the offset to this config. */
export function tableMismatch(tables: string | null): IdentityMismatch | null {
  return tables === null ? null : { differences: [`it reads ${tables}`], mayHaveMoved: true };
}

/** The problem and the remedy for a start that has found `otherPipelineTables`. */
export function nameTaken(tables: string, watermark: string): readonly [string, Remedy] {
  return [
    `The saved offset belongs to a pipeline of the same name that reads ${tables}, and this config reads none of its tables.`,
    question(
      'Is this the same pipeline with other tables, or a second one?',
      ['it is a second one that has never run', 'give it another name.'],
      ['it is the same pipeline', leavingTables(watermark)],
    ),
  ];
}

/** The steps that keep the position, and assign the offset to the config's tables. */
export function leavingTables(watermark: string): Remedy {
  return givingUp(
    advise`keep its name, let it handle all rows of the former tables, stop it, and run ${strandline('offsets', 'set', watermark)}.`,
    'the rows of the former tables that are still unhandled',
  );
}

/**
 * The question for an offset of another database, if no record of the environment has asked before. Another pipeline name would separate two
 * environments too, but it makes a pipeline that has only moved skip its undelivered events.
 */
export function movedOrShared(...moved: readonly (readonly [string, RemedyLike])[]): Remedy {
  return question("Has the pipeline's database moved here?", ...moved, [
    'this is another environment, or the wrong database',
    'give the newer environment its own keyPrefix or directory, or correct the connection.',
  ]);
}
