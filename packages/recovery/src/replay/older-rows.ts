import { isUndeliverable, type OutboxEvent, type OutboxReader, type RowReference } from '@strandline/core';
import { olderRowPosition, PipelineError, referenceOf, type OlderRowPosition } from '@strandline/delivery';
import { ROWS_PER_QUERY } from '../history/restore.js';
import type { IdJoin } from '../support/id-join.js';
import { rowError } from './incomplete.js';

interface OlderRowsOptions {
  readonly outbox: OutboxReader;
  /** The ids that `findOlderRows` has left unmatched. */
  readonly join: IdJoin;
  readonly after: OlderRowPosition;
  /** If the replay is of one key: its rows. The others only keep their places in the list. */
  readonly only: ReadonlySet<string> | undefined;
  /** Passes over rows that are gone or undeliverable. */
  readonly isLenient: boolean;
  readonly isStrict: boolean;
}

/** Reads the outbox rows that precede the history, after one of them. */
export async function* readOlderRows({
  outbox,
  join,
  after,
  only,
  isLenient,
  isStrict,
}: OlderRowsOptions): AsyncGenerator<readonly OutboxEvent[]> {
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY)) {
    const rows = ids.map((id, index) => ({ ...after, id, row: count + index + 1 }));
    count += ids.length;
    const references = referencesAt(rows.filter(({ row, id }) => row > after.row && only?.has(id) !== false));
    const found = references.length === 0 ? [] : await outbox.read(references);
    const failed = references[found.findIndex((row) => !isEvent(row))];
    if (failed !== undefined && !isLenient) throw rowError(failed.id, isStrict);
    yield found.filter(isEvent);
  }
}

/** Throws unless the row at which a replay resumes still has its place in the list. */
export async function checkUnchanged(join: IdJoin, after: OlderRowPosition): Promise<void> {
  if (after.row === 0) return;
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY)) {
    if (ids[after.row - count - 1] === after.id) return;
    count += ids.length;
  }
  throw tableChanged();
}

export function referencesAt(rows: readonly OlderRowPosition[]): RowReference[] {
  return rows.map((at) => referenceOf(at.id, olderRowPosition(at), at.row));
}

export function isEvent(row: OutboxEvent | null): row is OutboxEvent {
  return row !== null && !isUndeliverable(row);
}

function tableChanged(): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    'The older rows of the outbox have changed since the replay was interrupted.',
    'Start it from the beginning with restart (--restart).',
  );
}
