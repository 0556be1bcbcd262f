import { isSameTime, type HistorySpan, type Position, type RecordedEntry } from '@strandline/core';
import type { Compare } from '@strandline/delivery';
import type { EntryList } from './entry-queue.js';
import { voided } from './generations.js';
import type { OwnedHistory } from './owned-history.js';
import { countThrough, cutAt, isCut, entriesBetween, logSpans, spanEndChecksum, spanAfter } from './spans.js';

/**
 * Records the events of the log in the history, without recording any of them twice.
 *
 * After a crash, or after the offset was moved back, the history can be ahead of the offset. Suppose that a span
 * reaches event 20, and the owner resumes after event 10. Events 11 to 20 are then compared with the span's entries,
 * and only the events from 21 on are appended.
 *
 * If the comparison fails, the log was restored or has forked. The span is then cut, and a new one begins.
 */
export class LogWriter {
  readonly #history: OwnedHistory;
  readonly #compare: Compare;
  readonly #serverSince: Position;
  /** Every event up to here is recorded. */
  #position: Position;
  /** The span that was last written or compared. If it ends before `#position`, there is no event in between. */
  #span: number | undefined;

  /** @param serverSince the log up to here was recorded on a former server */
  constructor(history: OwnedHistory, start: Position, compare: Compare, serverSince = start) {
    this.#serverSince = serverSince;
    this.#history = history;
    this.#compare = compare;
    this.#position = history.readThrough = start;
    this.#span = this.#spans().findLast(
      ({ after, through }) => compare(after, start) <= 0 && compare(start, through) <= 0,
    )?.id;
  }

  /** Whether the history reaches the position. */
  get isCovered(): boolean {
    return this.#current() !== undefined;
  }

  /** The mark to save with this watermark: see `spanEndChecksum`. Empty if no span reaches the writer's position. */
  mark(watermark: Position): string {
    const span = this.#current();
    return span === undefined ? '' : spanEndChecksum(span, watermark);
  }

  /** Records the events up to a position. After a failure, call it again with the same entries or more. */
  async write(entries: EntryList, through: Position): Promise<void> {
    const compare = this.#compare;
    while (compare(this.#position, through) < 0) {
      const spans = this.#spans();
      const existing = spanAfter(spans, this.#position, compare);
      const limit = existing?.through ?? spans.find(({ after }) => compare(after, this.#position) > 0)?.after;
      const meetsLimit = limit !== undefined && compare(limit, through) <= 0;
      const end = meetsLimit ? limit : through;
      const part = entries.slice(
        countThrough(entries, this.#position, compare),
        countThrough(entries, end, compare),
      );
      if (existing === undefined) {
        if (part.length > 0 || meetsLimit || !this.isCovered) await this.#append(part, end);
      } else if ((await this.#matches(existing, part, end)) || (await this.#areOnlyShifted(part))) {
        await this.#history.late?.add(Array.from(part, ({ id }) => id));
        this.#span = existing.id;
      } else {
        await this.#mismatched(existing);
        continue;
      }
      this.#position = this.#history.readThrough = end;
    }
  }

  /** Stores how far the log was read without events, which otherwise only the offset's mark says. */
  async saveEnd(): Promise<void> {
    const span = this.#current();
    const isInside = spanAfter(this.#spans(), this.#position, this.#compare) !== undefined;
    if (span === undefined ? !isInside : this.#compare(span.through, this.#position) < 0)
      await this.#append([], this.#position);
  }

  #spans(): HistorySpan[] {
    return logSpans(this.#history.spans, this.#compare);
  }

  /** Undefined for a span that was cut. */
  #current(): HistorySpan | undefined {
    return this.#history.spans.find((span) => span.id === this.#span && !isCut(span));
  }

  async #append(entries: EntryList, through: Position): Promise<void> {
    const current = this.#current();
    // If the span ends beyond this position, it was only being compared, and its remaining entries have expired during
    // the session. A new span begins then.
    const isOpen = current !== undefined && this.#compare(current.through, this.#position) <= 0;
    const span = isOpen ? current : this.#history.newSpan(this.#position);
    this.#span = (await this.#history.extend(span, entries, through)).id;
  }

  async #matches(span: HistorySpan, entries: EntryList, through: Position): Promise<boolean> {
    const { store, fence } = this.#history;
    const range = { span: span.id, after: this.#position, through, content: false };
    let index = 0;
    for await (const page of entriesBetween(store, fence.pipeline, range, this.#compare)) {
      for (const { id, position } of page) {
        const entry = entries.at(index++);
        if (entry?.id !== id) return false;
        if (entry.position !== position && this.#compare(entry.position, position) !== 0) return false;
      }
    }
    return index === entries.length;
  }

  /**
   * Whether events that differ from the span are all recorded already, although at other positions.
   *
   * A new server's log can have the former server's events at other positions, or omit some. That must not count as a
   * fork, which would void their entries: an event that now lies before the offset would never be recorded again.
   */
  async #areOnlyShifted(entries: EntryList): Promise<boolean> {
    if (this.#compare(this.#position, this.#serverSince) >= 0) return false;
    const [{ store, fence }, spans, read] = [this.#history, this.#spans(), [...entries]];
    const ids = read.map(({ id }) => id);
    const recorded = await store.lookUp(fence.pipeline, ids, { entries: true });
    const isValid = ({ span, position }: RecordedEntry): boolean =>
      spans.some(({ id, through }) => id === span && this.#compare(position, through) <= 0);
    // An event that cannot be shown to be recorded counts as a fork. The keys are left out, because their mapping may
    // have changed.
    return read.every((entry) =>
      (recorded.get(entry.id)?.entries ?? [])
        .filter(isValid)
        .some(
          ({ checksum, transaction }) =>
            checksum === entry.checksum && isSameTime(transaction, entry.transaction),
        ),
    );
  }

  /**
   * Handles events that differ from the span's entries. If those entries have just expired, nothing changes and the
   * caller tries again. Otherwise the log was restored or has forked, so all entries after this position become void.
   */
  async #mismatched(span: HistorySpan): Promise<void> {
    await this.#history.reload();
    const spans = this.#spans();
    if (spanAfter(spans, this.#position, this.#compare)?.after !== span.after) return;
    const later = spans.filter(({ after }) => this.#compare(after, this.#position) > 0);
    const next = this.#history.newSpan(this.#position);
    await this.#history.save([cutAt(span, this.#position), ...later.map(voided), next]);
    this.#span = next.id;
  }
}
