import {
  isUndeliverable,
  type OutboxEvent,
  type OutboxReader,
  type Position,
  type RowReference,
} from '@strandline/core';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import { entriesOf, stretchesOf } from '../../delivery/history/stretches.js';
import { Timeline } from '../../delivery/history/timeline.js';
import { readUnreadIds } from '../repair/unread-ids.js';
import { PipelineError } from '../../support/errors.js';
import { IdJoin } from '../../support/id-join.js';
import { referenceOf } from '../../support/current-rows.js';
import { isLogPosition, olderRowPosition, type OlderRowPosition } from '../../support/position.js';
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
    await this.#scan(timeline);
    for await (const { failed } of this.#pages()) {
      timeline.request.opening.signal.throwIfAborted();
      if (failed === undefined || this.#isLenient) continue;
      omissions.add(rowError(failed));
      this.#isLenient = true;
    }
  }

  /** Finds the rows and yields their ids, in place of `find` and `read`. */
  async *ids(timeline: Timeline): AsyncGenerator<readonly string[]> {
    await this.#scan(timeline);
    yield* this.#join.unmatched(ROWS_PER_QUERY);
  }

  /** Reads in the order that makes `verify` exact. */
  async #scan({ request, state, compare }: Timeline): Promise<void> {
    const join = this.#join;
    const { opening } = request;
    for await (const ids of this.#outbox.scan('insertion')) await join.addRows(ids);
    const end = await this.#outbox.logEnd();
    // A held or slow key can keep the offset behind the start of the history. The range lacks the events in between.
    const { history } = this.#after;
    const precedesRange = (position: Position): boolean =>
      isLogPosition(history) && compare(position, history) <= 0;
    await readUnreadIds(request, opening, end, (ids) => join.addKnown('pending', ids), precedesRange);
    const timeline = await Timeline.read(request, state);
    for (const stretch of stretchesOf(timeline, { after: this.#after.history, until: end })) {
      for await (const entries of entriesOf(timeline, stretch, { content: false }))
        await join.addKnown(
          'delivered',
          entries.map(({ id }) => id),
        );
    }
    await join.join(opening.signal);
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
