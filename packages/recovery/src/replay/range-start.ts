import type { OutboxEvent, Position } from '@strandline/core';
import { olderRowPosition, type OlderRowPosition } from '@strandline/delivery';
import type { Timeline } from '../history/timeline.js';
import { isDoubt, type Omission } from '../coverage/coverage.js';
import { judgeOlderEvents, type OlderEvents } from '../coverage/older-events.js';
import { noTable, rowError, sentenceOf, type Omissions } from './incomplete.js';
import { checkUnchanged, readOlderRows } from './older-rows.js';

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
  readonly isStrict: boolean;
  /** Receives a row that cannot be replayed. */
  readonly omissions: Omissions;
}

/** For a replay of all keys or of one. */
export async function openStart(timeline: Timeline, request: StartRequest): Promise<RangeStart> {
  const { row, after, isOrigin, key, isStrict } = request;
  const { source, opening } = timeline.request;
  const fromTable = row !== null;
  const needsTable = fromTable || (!isOrigin && key !== undefined);
  const outbox = (needsTable ? await source.outbox?.(opening) : null) ?? null;
  if (fromTable && outbox === null) throw noTable();
  let older: OlderEvents | undefined;
  const close = (): Promise<unknown> => Promise.all([outbox?.close(), older?.rows?.join.close()]);
  try {
    const keys = key === undefined ? undefined : new Set([key]);
    const keptUntil = fromTable ? after : timeline.state.head;
    older = await judgeOlderEvents(timeline, {
      after,
      isOrigin,
      outbox,
      fromTable,
      isStrict,
      keys,
      keptUntil,
    });
    const found = older.rows;
    const lacking = older.omissionsOf(key);
    const isPartialRebuild = lacking.some((omission) => isStrict || refuses(omission, fromTable));
    const verdict = { omissions: lacking.map(sentenceOf), isPartialRebuild, close };
    if (row !== null && found !== null) await checkUnchanged(found.join, row);
    const failed = found?.undeliverable ?? (key === undefined ? found?.deleted : undefined);
    // Without rows, the range has only positions of the history, in which an interrupted replay resumes exactly.
    if (row === null || outbox === null || found === null || (isStrict && found.count === 0 && row.row === 0))
      return { ...verdict, position: after, rows: null, tableOrder: null };
    if (failed !== undefined) request.omissions.add(rowError(failed, isStrict));
    const only = key === undefined ? undefined : new Set(found.ofKeys.get(key));
    const reading = { outbox, join: found.join, after: row, only, isLenient: failed !== undefined, isStrict };
    const rows = (): AsyncIterable<readonly OutboxEvent[]> => readOlderRows(reading);
    return { ...verdict, position: olderRowPosition(row), rows, tableOrder: outbox.order };
  } catch (error) {
    await close();
    throw error;
  }
}

/** Outside strict mode. Without the table's rows, a history that began late gives no reason to think that a key is whole. */
function refuses(omission: Omission, fromTable: boolean): boolean {
  return !isDoubt(omission) || (!fromTable && omission.cause === 'rows unknown');
}
