import {
  OwnershipLostError,
  type EventStory,
  type HistoryFence,
  type HistorySpan,
  type HistoryState,
  type HistoryWrite,
  type Position,
  type SourceStream,
} from '@strandline/core';
import { PipelineError, type CompleteHistory } from '@strandline/delivery';
import type { EntryList } from './entry-queue.js';
import { LATE_AFTER, type LateEvents } from './late-keys.js';
import { SeenIds } from './seen-ids.js';
import { withSource } from './spans.js';
import { UnsettledIds } from './unsettled-ids.js';

/**
 * The owner's copy of the spans and the pending ids. All writes of them go through this class.
 *
 * An entry can be written before its event has settled. If event 2 is slow and event 3 has settled, both get an entry,
 * and the id of 2 is marked as pending in the same write. A later write clears the mark once 2 has settled. A mark from
 * an earlier session stays until this session has read that event again and settled it.
 */
export class OwnedHistory {
  readonly store: CompleteHistory;
  readonly fence: HistoryFence;
  /** Undefined for a source without a table. */
  readonly late: LateEvents | undefined;
  spans: readonly HistorySpan[];
  /** The ids of the events that the session has not settled, as of `noteUnsettled`. */
  readonly unsettled = new UnsettledIds();
  /** How far the session has recorded the log, or compared it with the entries. Null while it reads the table. */
  readThrough: Position | null = null;
  /** The integer ids that were read. The highest are saved with each span that is written. */
  readonly ids: SeenIds;
  /** The notes for stories that the next write takes with it. */
  stories: EventStory[] = [];
  readonly #stream: Pick<SourceStream, 'identity'>;
  #revision: number;
  /** The ids that earlier sessions have marked as pending, and that this session has not read again. */
  readonly #inherited: Set<string>;
  /** The pending ids that this session has read, and so learns when their events settle, each with the time of its mark. */
  readonly #pending = new Map<string, number>();
  /** The ids in `#pending` whose events may have settled. */
  readonly #ended = new Set<string>();

  constructor(
    claimed: {
      readonly store: CompleteHistory;
      readonly fence: HistoryFence;
      readonly state: HistoryState;
      readonly late?: LateEvents | undefined;
    },
    pending: readonly string[],
    stream: Pick<SourceStream, 'identity'>,
  ) {
    this.store = claimed.store;
    this.fence = claimed.fence;
    this.late = claimed.late;
    this.spans = claimed.state.spans;
    this.ids = new SeenIds(this.spans, stream.identity);
    this.#revision = claimed.state.revision;
    this.#inherited = new Set(pending);
    this.#stream = stream;
  }

  get revision(): number {
    return this.#revision;
  }

  /** A span that is not saved yet. Every transaction that commits from now on lies after its start. */
  newSpan(after: Position): HistorySpan {
    const id = (this.spans.at(-1)?.id ?? 0) + 1;
    const since = new Date().toISOString().replace('Z', '000Z');
    return withSource(
      { id, identity: {}, after, through: after, since, obsolete: false },
      this.#stream.identity,
    );
  }

  /** Notes that the session has read these events, whether or not they are recorded already. */
  seen(entries: EntryList): void {
    if (this.#inherited.size === 0) return;
    for (const { id } of entries) {
      if (!this.#inherited.delete(id)) continue;
      this.#pending.set(id, 0);
      this.#ended.add(id);
    }
  }

  /** Takes the executor's changes to the unsettled events. Call it before writing. */
  noteUnsettled(changes: Parameters<UnsettledIds['update']>[0]): void {
    for (const id of this.unsettled.update(changes)) if (this.#pending.has(id)) this.#ended.add(id);
  }

  /** The ids whose marks the next write clears. */
  get settled(): string[] {
    for (const id of this.#ended) if (this.unsettled.has(id)) this.#ended.delete(id);
    return [...this.#ended];
  }

  /** Whether an earlier session has marked the id as pending, and no write of this one has met it yet. */
  isInherited(id: string): boolean {
    return this.#inherited.size > 0 && this.#inherited.has(id);
  }

  /** When the id was marked as pending: 0 if an earlier session did that, and undefined if it has no mark. */
  markedAt(id: string): number | undefined {
    return this.isInherited(id) ? 0 : this.#pending.get(id);
  }

  /** An event that is read again keeps its entry, and gets no mark. Only the offset then shows that it is unsettled. */
  lacksMark(id: string): boolean {
    return this.unsettled.has(id) && !this.#pending.has(id);
  }

  /** Appends entries, and returns the span as it is then. */
  async extend(span: HistorySpan, entries: EntryList, through: Position): Promise<HistorySpan> {
    const extended = { ...withSource(span, this.#stream.identity), through };
    const append = {
      span: span.id,
      after: span.through,
      lazyEntries: entries,
      get entries() {
        return [...entries];
      },
    };
    const pending =
      entries.idsAmong?.(this.unsettled) ??
      Array.from(entries, ({ id }) => id).filter((id) => this.unsettled.has(id));
    await this.#write([extended], entries.length === 0 ? null : append, pending);
    return extended;
  }

  save(spans: readonly HistorySpan[]): Promise<void> {
    return this.#write(spans, null, []);
  }

  /** Clears the marks of events that have settled, and stores the notes. Every other write does that too. */
  async saveSettled(): Promise<void> {
    if (this.settled.length + this.stories.length > 0) await this.save([]);
  }

  /** Needed after a failed write, which may have been committed. */
  async reload(): Promise<void> {
    const state = await this.store.state(this.fence.pipeline);
    // The next write reports a history that was deleted.
    if (state === null) return;
    // The store has gone back in time. Extending its older spans would hide that entries are missing.
    if (state.revision < this.#revision)
      throw new OwnershipLostError('The history has lost recent writes in a failover or restore.');
    this.spans = state.spans;
    this.#revision = state.revision;
  }

  async #write(
    spans: readonly HistorySpan[],
    append: HistoryWrite['append'],
    pending: readonly string[],
  ): Promise<void> {
    const { settled } = this;
    const stories = [...this.stories];
    const now = Date.now();
    const late = settled.filter((id) => now - (this.#pending.get(id) ?? 0) > LATE_AFTER);
    if (late.length > 0) await this.late?.add(late);
    // Before the write: if its outcome is unknown, the marks must still be cleared later.
    for (const id of pending) if (!this.#pending.has(id)) this.#pending.set(id, now);
    const result = await this.store.write(this.fence, {
      revision: this.#revision,
      spans: spans.map((span) => this.ids.savedIn(span)),
      append,
      pending,
      settled,
      ...(stories.length > 0 && { stories }),
    });
    if (result === 'fenced')
      throw new OwnershipLostError('The history has a newer owner, or its database has failed over.');
    if (result === 'changed') {
      const problem =
        'The history is not as this process last wrote it, as when a write commits after it has timed out.';
      throw new PipelineError('HISTORY_CHANGED', problem, 'The write is retried.', { transient: true });
    }
    this.#revision += 1;
    this.stories = this.stories.slice(stories.length);
    for (const id of settled) {
      this.#pending.delete(id);
      this.#ended.delete(id);
    }
    const saved = new Map([...this.spans, ...spans].map((span) => [span.id, span]));
    this.spans = [...saved.values()];
  }
}
