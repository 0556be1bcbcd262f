import type { IdentityMismatch, SourceIdentity } from '@strandline/core';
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
export function nameTaken(tables: string, watermark: string): readonly [string, string] {
  return [
    `The saved offset belongs to a pipeline of the same name that reads ${tables}, and this config reads none of its tables.`,
    'If this is the same pipeline, keep its name. Once all rows of those tables have been handled, ' +
      `stop it and run \`strandline offsets set '${watermark}'\`. If it is a second one that has never run, give it another name.`,
  ];
}
