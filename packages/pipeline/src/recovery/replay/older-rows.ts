import { isUndeliverable, type OutboxEvent, type OutboxReader, type RowReference } from '@strandline/core';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import { PipelineError } from '../../support/errors.js';
import { IdJoin } from '../../support/id-join.js';
import { referenceOf } from '../../support/current-rows.js';
import { olderRowPosition, type OlderRowPosition } from '../../support/position.js';
import { findOlderRows } from '../coverage/older-rows.js';
import type { Omissions } from './incomplete.js';

/** The outbox rows that neither the history nor the unread log has after a position, in the order of a repair. */
export class OlderRows {
  readonly order: string;
  readonly #outbox: OutboxReader;
  readonly #after: OlderRowPosition;
  readonly #join = new IdJoin();
  #isLenient = false;

  /** Takes over the reader, and closes it in `close`. */
  constructor(outbox: OutboxReader, after: OlderRowPosition) {
    this.#outbox = outbox;
    this.#after = after;
    this.order = outbox.order;
  }

  /** Finds the rows, and checks that they can be delivered. */
  async find(timeline: Timeline, omissions: Omissions): Promise<void> {
    await findOlderRows(timeline, this.#outbox, this.#after.history, this.#join);
    for await (const { failed } of this.#pages()) {
      timeline.request.opening.signal.throwIfAborted();
      if (failed === undefined || this.#isLenient) continue;
      omissions.add(rowError(failed));
      this.#isLenient = true;
    }
  }

  async *read(): AsyncGenerator<readonly OutboxEvent[]> {
    for await (const { events, failed } of this.#pages()) {
      if (failed !== undefined && !this.#isLenient) throw rowError(failed);
      yield events;
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#outbox.close(), this.#join.close()]);
  }

  /** `failed` is the id of a row that is gone or undeliverable. */
  async *#pages(): AsyncGenerator<{
    readonly events: readonly OutboxEvent[];
    readonly failed: string | undefined;
  }> {
    const after = this.#after;
    let count = 0;
    for await (const ids of this.#join.unmatched(ROWS_PER_QUERY)) {
      const rows = ids.map((id, index) => ({ ...after, id, row: count + index + 1 }));
      count += ids.length;
      if (rows.some(({ row, id }) => row === after.row && id !== after.id)) throw tableChanged();
      const references = referencesAt(rows.filter(({ row }) => row > after.row));
      const found = references.length === 0 ? [] : await this.#outbox.read(references);
      yield {
        events: found.filter(isEvent),
        failed: references[found.findIndex((event) => !isEvent(event))]?.id,
      };
    }
    if (count < after.row) throw tableChanged();
  }
}

export function referencesAt(rows: readonly OlderRowPosition[]): RowReference[] {
  return rows.map((at) => referenceOf(at.id, olderRowPosition(at), at.row));
}

export function isEvent(row: OutboxEvent | null): row is OutboxEvent {
  return row !== null && !isUndeliverable(row);
}

export function rowError(id: string): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    `The outbox row ${id} cannot be replayed: it is undeliverable, or was deleted just now.`,
    'Correct the row. To replay the other rows, add --allow-incomplete.',
  );
}

function tableChanged(): PipelineError {
  return new PipelineError(
    'REPLAY_INCOMPLETE',
    'The older rows of the outbox have changed since the replay was interrupted.',
    'Start it from the beginning with restart (--restart).',
  );
}
