import type { HistoryEntry, HistorySpan, Position } from '@strandline/core';
import type { OwnedHistory } from './owned-history.js';
import { isFromTable } from './spans.js';

/** Records the rows of a start snapshot or a repair. Their positions have no order of their own, so ids reveal repeats. */
export class TableWriter {
  readonly #history: OwnedHistory;
  #span: HistorySpan;
  /** Whether the span may have some of the rows already. */
  #mayRepeat: boolean;

  constructor(history: OwnedHistory, span: HistorySpan) {
    this.#history = history;
    this.#span = span;
    this.#mayRepeat = span.through !== span.after;
  }

  async write(entries: readonly HistoryEntry[]): Promise<void> {
    if (entries.length === 0) return;
    const mayRepeat = this.#mayRepeat;
    // Stays set if the write fails.
    this.#mayRepeat = true;
    const fresh = mayRepeat ? await this.#withoutRecorded(entries) : entries;
    const last = fresh.at(-1);
    if (last !== undefined) await this.#extend(fresh, last.position);
    this.#mayRepeat = mayRepeat;
  }

  /** The span is complete, and the log continues after this position. */
  finish(logStart: Position): Promise<void> {
    return this.#extend([], logStart);
  }

  async #extend(entries: readonly HistoryEntry[], through: Position): Promise<void> {
    const end = isFromTable(this.#span.through) ? through : this.#span.through;
    this.#span = await this.#history.extend(this.#span, entries, end);
  }

  async #withoutRecorded(entries: readonly HistoryEntry[]): Promise<readonly HistoryEntry[]> {
    const { store, fence } = this.#history;
    const recorded = await store.lookUp(
      fence.pipeline,
      entries.map(({ id }) => id),
    );
    return entries.filter(({ id }) => recorded.get(id)?.spans.includes(this.#span.id) !== true);
  }
}
