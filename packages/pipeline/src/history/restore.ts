import {
  restoreEvent,
  type HistoryEntry,
  type LogReaderRequest,
  type OutboxEvent,
  type OutboxReader,
  type Source,
} from '@strandline/core';
import { contentOf, hasChecksum } from './entries.js';

/** Rows that are read at once. */
const ROWS = 500;

/** An entry that cannot be turned into its event. */
export interface Unrestorable {
  readonly entry: HistoryEntry;
  readonly why: 'no table' | 'deleted' | 'changed';
}

/** The events of some entries, up to the first that cannot be restored. */
export interface Restored {
  readonly events: readonly OutboxEvent[];
  readonly failed: Unrestorable | null;
}

/** Turns entries into the events that were recorded, with the content that was kept or else that of their outbox rows. */
export class Restorer {
  readonly #open: () => Promise<OutboxReader | null>;
  #outbox: Promise<OutboxReader | null> | undefined;

  constructor(source: Source, request: Omit<LogReaderRequest, 'from'>) {
    this.#open = async () => (await source.outbox?.(request)) ?? null;
  }

  async *restore(pages: AsyncIterable<readonly HistoryEntry[]>): AsyncGenerator<Restored> {
    for await (const page of pages)
      for (let from = 0; from < page.length; from += ROWS)
        yield await this.#restore(page.slice(from, from + ROWS));
  }

  /** Idempotent. */
  async close(): Promise<void> {
    const outbox = await this.#outbox?.catch(() => null);
    this.#outbox = Promise.resolve(null);
    await outbox?.close();
  }

  async #restore(entries: readonly HistoryEntry[]): Promise<Restored> {
    const bare = entries.filter(({ content }) => content === null);
    const outbox = bare.length === 0 ? null : await (this.#outbox ??= this.#open());
    const rows = (await outbox?.read(bare)) ?? [];
    const events: OutboxEvent[] = [];
    let next = 0;
    for (const entry of entries) {
      let { content } = entry;
      if (content === null) {
        const row = rows[next++] ?? null;
        if (row === null) return { events, failed: { entry, why: outbox === null ? 'no table' : 'deleted' } };
        if (!hasChecksum(row, entry.checksum)) return { events, failed: { entry, why: 'changed' } };
        content = contentOf(row);
      }
      events.push(restoreEvent({ ...entry, ...content }));
    }
    return { events, failed: null };
  }
}
