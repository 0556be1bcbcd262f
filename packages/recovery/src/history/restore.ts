import {
  advise,
  givingUp,
  isUndeliverable,
  NO_COLUMNS,
  restoreEvent,
  strandline,
  type EventContent,
  type HistoryEntry,
  type LogReaderRequest,
  type OutboxEvent,
  type Remedy,
} from '@strandline/core';
import {
  currentRows,
  deadLettersCommand,
  firstRows,
  differs,
  isErasedKey,
  parkable,
  PipelineError,
  ROWS_PER_QUERY,
  withError,
  withFields,
  type CompleteHistory,
  type CompleteOutbox,
  type CompleteSource,
} from '@strandline/delivery';
import { contentOf, wasUndeliverable, withAccepted } from './entries.js';
import { withoutErased } from './erasure-marks.js';

/** The advice for a row that does not have its checksum. */
export const REFORMATTED: Remedy = advise`If only the payload column's type has changed, as from json to jsonb, run ${strandline('verify', '--accept-reformatted')} and try again.`;

const NO_CONTENT: EventContent = {
  type: null,
  payloadText: null,
  payloadFormat: 'text',
  headersText: null,
  columns: NO_COLUMNS,
  bytes: 0,
};

export interface Unrestorable {
  readonly entry: HistoryEntry;
  readonly why: 'no table' | 'deleted' | 'changed';
}

export interface Restored {
  readonly events: readonly OutboxEvent[];
  readonly failed: readonly Unrestorable[];
  /** The number of entries that were processed: `events` and `failed` together. */
  readonly count: number;
}

interface RecordedBy {
  readonly store: CompleteHistory | undefined;
  readonly pipeline: string;
  /** As in `currentRows`. */
  readonly replacedAmong?: Parameters<typeof currentRows>[2];
}

/**
 * Turns history entries back into events. An entry has a payload only if the history keeps payloads, or the event was
 * undeliverable. For the other entries, the content comes from the outbox row with the same id.
 *
 * That row may have been deleted, updated or replaced since. It is therefore compared with the entry, and an entry
 * without a matching row is reported as `Unrestorable`. An undeliverable event is read again as a retry of its dead
 * letter would read it.
 */
export class Restorer {
  readonly #open: () => Promise<CompleteOutbox | null>;
  readonly #keysChangedAt: string;
  readonly #history: RecordedBy | undefined;
  #outbox: Promise<CompleteOutbox | null> | undefined;

  constructor(
    source: Pick<CompleteSource, 'outbox'>,
    request: Omit<LogReaderRequest, 'from'>,
    keysChangedAt: string,
    history?: RecordedBy,
  ) {
    this.#history = history;
    this.#open = () => source.outbox(request);
    this.#keysChangedAt = keysChangedAt;
  }

  /** Leaves out the erased events, if it was given the history. */
  async *restore(pages: AsyncIterable<readonly HistoryEntry[]>): AsyncGenerator<Restored> {
    const { store, pipeline = '' } = this.#history ?? {};
    for await (const all of pages) {
      // A failover during `erase` can lose the marks, and the command still replaces the keys.
      const named = all.filter(({ key }) => !isErasedKey(key));
      const page = store === undefined ? named : await withoutErased(store, pipeline, named);
      for (let from = 0; from < page.length;) {
        const restored = await this.restorePage(page.slice(from, from + ROWS_PER_QUERY));
        yield restored;
        from += restored.count;
      }
    }
  }

  /**
   * Replaces each undeliverable event of a batch with its outbox row, if the row has been corrected. If the rows do not
   * fit in one page, only the first events are returned, and the caller must ask again for the rest.
   */
  async corrected(events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> {
    if (!events.some(isUndeliverable)) return events;
    const wanted = events.filter(isUndeliverable);
    const rows = await currentRows(
      await (this.#outbox ??= this.#open()),
      wanted.map(parkable),
      this.#history?.replacedAmong,
    );
    const unread = wanted[rows.length];
    return events.slice(0, unread && events.indexOf(unread)).map((event) => {
      const row = isUndeliverable(event) ? rows.shift() : null;
      return row && !isUndeliverable(row) ? row : event;
    });
  }

  /** Idempotent. */
  async close(): Promise<void> {
    const outbox = await this.#outbox?.catch(() => null);
    this.#outbox = Promise.resolve(null);
    await outbox?.close();
  }

  /**
   * Takes at most `ROWS_PER_QUERY` entries. It restores as many of them as have their rows in one page, and `count`
   * says how many.
   */
  async restorePage(entries: readonly HistoryEntry[]): Promise<Restored> {
    const bare = entries.filter((entry) => entry.content === null && !wasUndeliverable(entry));
    const partial = entries.filter(wasUndeliverable).map(partialEventOf);
    const outbox = bare.length + partial.length === 0 ? null : await (this.#outbox ??= this.#open());
    const rows = [...(await firstRows(outbox, bare))];
    const { store, pipeline = '' } = this.#history ?? {};
    const checked = [...(await withAccepted(store, pipeline, bare, rows))];
    const current =
      partial.length === 0 ? [] : await currentRows(outbox, partial, this.#history?.replacedAmong);
    const changes = { keysChangedAt: this.#keysChangedAt };
    const events: OutboxEvent[] = [];
    const failed: Unrestorable[] = [];
    for (const entry of entries) {
      if (wasUndeliverable(entry) ? current.length === 0 : entry.content === null && rows.length === 0) break;
      if (wasUndeliverable(entry)) {
        events.push(retriedEventOf(entry, current.shift() ?? null));
        continue;
      }
      const [row = null, recorded = entry] = entry.content === null ? [rows.shift(), checked.shift()] : [];
      // The key of an earlier mapping is not compared, and the entry supplies it. The content must always be the recorded one.
      const content =
        row !== null && hasContent(row) && !differs(recorded, row, changes) ? row : entry.content;
      if (content !== null) events.push(eventOf(entry, content));
      else failed.push({ entry, why: row === null ? (outbox === null ? 'no table' : 'deleted') : 'changed' });
    }
    return { events, failed, count: events.length + failed.length };
  }
}

/** Whether the row's content could be read. A row that lacks only its key will do, because the entry has the key. */
function hasContent(row: OutboxEvent): boolean {
  return !isUndeliverable(row) || row.undeliverable('').code.endsWith('_NULL_KEY');
}

/** Uses `Object.assign`, because spreading the entry and the content took a tenth of a rebuild's time. */
function eventOf(
  { id, key, position, table, transaction }: HistoryEntry,
  content: EventContent,
): OutboxEvent {
  return restoreEvent(Object.assign(contentOf(content), { id, key, position, table, transaction }));
}

function partialEventOf(entry: HistoryEntry): OutboxEvent {
  return eventOf(entry, entry.content ?? NO_CONTENT);
}

/** The event that a retry of its dead letter would deliver. One that is still undeliverable keeps the entry's id and key. */
function retriedEventOf(entry: HistoryEntry, row: OutboxEvent | null): OutboxEvent {
  const { id, key, position } = entry;
  if (row !== null) return isUndeliverable(row) ? withFields(row, { id, key }) : row;
  const problem = `Event ${id} was undeliverable, and its row cannot be read again.`;
  return withError(
    partialEventOf(entry),
    () =>
      new PipelineError(
        'PIPELINE_UNDELIVERABLE',
        problem,
        givingUp(advise`Run ${deadLettersCommand('skip', key)}.`, 1),
        {
          position,
        },
      ),
  );
}
