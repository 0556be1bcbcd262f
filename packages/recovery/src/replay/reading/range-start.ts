import { isUndeliverable, type OutboxEvent, type Position, type RowReference } from '@strandline/core';
import {
  olderRowPosition,
  PipelineError,
  referenceOf,
  rowPages,
  ROWS_PER_QUERY,
  type OlderRowPosition,
} from '@strandline/delivery';
import type { Timeline } from '../../history/timeline.js';
import { judgeOlderEvents, type OlderEvents } from '../../coverage/older-events.js';
import type { IdJoin } from '../../support/id-join.js';
import { isMissing, noTable, rowError, sentenceOf, type Omissions } from '../report/incomplete.js';
import { Erasures } from '../../history/erasures.js';

/** The part of a range that precedes the history. */
export interface RangeStart {
  /** The position before the range's first event. */
  readonly position: Position;
  /** Reads the outbox rows that come first. */
  readonly rows: (() => AsyncIterable<readonly OutboxEvent[]>) | null;
  /** Sentences that say what this part lacks. The range is still whole from the history on. */
  readonly omissions: readonly string[];
  readonly isPartialRebuild: boolean;
  readonly tableOrder: string | null;
  readonly close?: () => Promise<unknown>;
}

interface StartRequest {
  /** Set if the range begins with rows of the table. */
  readonly row: OlderRowPosition | null;
  /** Where the history takes over. */
  readonly after: Position;
  readonly isOrigin: boolean;
  readonly key: string | undefined;
  readonly acceptOrder: boolean | undefined;
  /** Receives a row that cannot be replayed. */
  readonly omissions: Omissions;
}

/**
 * Opens the part of a range that precedes the history, for a replay of all keys or of one.
 *
 * Suppose that the entries of events 1 to 100 have expired, and the history begins with 101. With `fromTable`, the
 * replay first reads rows 1 to 100 from the outbox. Without it, or if some of those rows were deleted, the result says
 * which events the range lacks.
 */
export async function openStart(timeline: Timeline, request: StartRequest): Promise<RangeStart> {
  const { row, after, isOrigin, key, omissions, acceptOrder } = request;
  const { mode } = omissions;
  const { source, opening } = timeline.request;
  const fromTable = row !== null;
  const needsTable = fromTable || (!isOrigin && key !== undefined);
  const outbox = needsTable ? await source.outbox(opening) : null;
  // A rebuild asks for the table unprompted. Without one, the history alone must have all events.
  if (fromTable && outbox === null && mode === 'replay') throw noTable();
  let older: OlderEvents | undefined;
  const close = (): Promise<unknown> => Promise.all([outbox?.close(), older?.rows?.join.close()]);
  try {
    const keys = key === undefined ? undefined : new Set([key]);
    const keptUntil = fromTable ? after : timeline.state.head;
    const range = { after, isOrigin, outbox, fromTable, keys, keptUntil, acceptOrder };
    older = await judgeOlderEvents(timeline, { ...range, isStrict: mode === 'rebuild' });
    const found = older.rows;
    const lacking = older.omissionsOf(key);
    // Without the table's rows, a history that began late gives no reason to think that a key is whole.
    const isPartialRebuild = lacking.some(
      (one) => isMissing(one, mode) || (!fromTable && one.cause === 'rows unknown'),
    );
    const verdict = { omissions: lacking.map(sentenceOf), isPartialRebuild, close };
    if (row !== null && found !== null) await checkUnchanged(found.join, row);
    const failed = found?.undeliverable ?? (key === undefined ? found?.deleted : undefined);
    // A rebuild that finds no older rows starts in the history. Its range then has only positions of the history,
    // at which an interrupted replay resumes exactly.
    if (
      row === null ||
      outbox === null ||
      found === null ||
      (mode === 'rebuild' && found.count === 0 && row.row === 0)
    )
      return { ...verdict, position: after, rows: null, tableOrder: null };
    if (failed !== undefined) omissions.add(rowError(failed, omissions));
    const only = key === undefined ? undefined : new Set(found.ofKeys.get(key));
    const erasures = new Erasures(timeline.request, timeline.state.identity);
    const rows = async function* (): AsyncGenerator<readonly OutboxEvent[]> {
      for await (const references of rowsAfter(row, found.join, only))
        for await (const [read, from] of rowPages(outbox, references)) {
          const erased = await erasures.among(read.filter((one) => one !== null));
          const deleted = references.flatMap(({ id }, at) =>
            read[at - from] === null && !found.erased.has(id) ? id : [],
          );
          const gone =
            (await erasures.unexplained(deleted))[0] ??
            read.find((one) => one !== null && isUndeliverable(one) && !erased.has(one))?.id;
          // If `failed` is set, the operator has allowed such rows.
          if (gone !== undefined && failed === undefined) throw rowError(gone, omissions);
          yield read.filter(isEvent);
        }
    };
    return { ...verdict, position: olderRowPosition(row), rows, tableOrder: outbox.order };
  } catch (error) {
    await close();
    throw error;
  }
}

/**
 * The outbox rows that precede the history, after one of them, in pages.
 *
 * @param join has the ids that `findOlderRows` has left unmatched
 * @param only for a replay of one key, the ids of its rows. Other rows are not returned, but still count in the
 * numbering.
 */
async function* rowsAfter(
  after: OlderRowPosition,
  join: IdJoin,
  only: ReadonlySet<string> | undefined,
): AsyncGenerator<RowReference[]> {
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY)) {
    const rows = ids.map((id, index) => ({ ...after, id, row: count + index + 1 }));
    count += ids.length;
    yield referencesAt(rows.filter(({ row, id }) => row > after.row && only?.has(id) !== false));
  }
}

/** Throws unless the row at which a replay resumes still has its place in the list. */
async function checkUnchanged(join: IdJoin, after: OlderRowPosition): Promise<void> {
  if (after.row === 0) return;
  let count = 0;
  for await (const ids of join.unmatched(ROWS_PER_QUERY)) {
    if (ids[after.row - count - 1] === after.id) return;
    count += ids.length;
  }
  throw new PipelineError(
    'REPLAY_INCOMPLETE',
    'The older rows of the outbox have changed since the replay was interrupted.',
    'Start it from the beginning with restart (--restart).',
  );
}

export function referencesAt(rows: readonly OlderRowPosition[]): RowReference[] {
  return rows.map((at) => referenceOf(at.id, olderRowPosition(at), at.row));
}

export function isEvent(row: OutboxEvent | null): row is OutboxEvent {
  return row !== null && !isUndeliverable(row);
}
