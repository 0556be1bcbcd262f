import type { OutboxEvent, Position, RecordedEntry } from '@strandline/core';
import { decodePosition, isLogPosition } from '@strandline/delivery';

/** A binlog gives commit times in whole seconds. */
const SECOND = 1_000;

type Read = Pick<RecordedEntry, 'position' | 'transaction'>;

/**
 * Recognizes the insert of a row that the start snapshot has read. A binlog reaches back before the snapshot, so a replay meets that
 * insert. If the row was updated in between, it shares neither its time nor its checksum with the snapshot's event.
 *
 * An insert with the row's id and key is of that row if it precedes the snapshot, and of a new row otherwise. Within the snapshot's own
 * second the times cannot decide, so only the first such insert counts.
 */
export class SnapshotInserts {
  /** By id. */
  readonly #firstInserts = new Map<string, Position>();

  /** @param read an event with the id and key of `event` */
  isInsertOf(read: Read, event: OutboxEvent): boolean {
    if (!isSnapshotRow(read) || !isLogPosition(event.position)) return false;
    const lead = Date.parse(read.transaction.commitTime) - Date.parse(event.transaction.commitTime);
    if (!(lead >= 0)) return false;
    if (!this.#firstInserts.has(event.id)) this.#firstInserts.set(event.id, event.position);
    return lead >= SECOND || this.#firstInserts.get(event.id) === event.position;
  }
}

export function isSnapshotRow({ position }: Read): boolean {
  return decodePosition(position).kind === 'snapshot';
}
