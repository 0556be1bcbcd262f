import { invariant, type HistoryEntry, type OutboxEvent, type Position } from '@strandline/core';
import {
  errorFields,
  isLogPosition,
  type Rebuilt,
  type Recorder,
  type Records,
  type SessionContext,
} from '@strandline/delivery';
import { REUSED_UP_TO } from '../ledger/records.js';
import { entryOf, erasedEntryOf } from './entries.js';
import { EntryQueue } from './entry-queue.js';
import { LogWriter } from './log-writer.js';
import type { OpenedHistory } from './open-history.js';
import type { OwnedHistory } from './owned-history.js';
import { StoryNotes } from './story-notes.js';
import { TableWriter } from './table-writer.js';

/** The queue may hold this many windows: one of unsettled events, and two of settled events that wait for a commit. */
const WINDOWS = 3;

/**
 * Entries that stay in the queue after they are written, because a failover that loses their commits can lose their history
 * too. At 1,000 events a second, this covers a standby that was ten seconds behind.
 */
const RECENT = 10_000;

export type RecentEvent = Pick<HistoryEntry, 'id' | 'key' | 'position'>;

/**
 * Queues an entry for each event that a session reads, and writes the queue in bulk before each commit. Handlers never
 * wait for it.
 *
 * An entry is written once its event or a later one has settled. If events 1 to 5 were read and only 3 has settled, a
 * commit writes 1, 2 and 3, and marks 1 and 2 as pending. Entries 4 and 5 wait for a later commit, unless the queue is
 * full. Most events have settled by then, so few need a pending mark.
 *
 * An event that has failed is written too, so that `history` can show it. If nothing else moves, so are all events behind it.
 */
export class HistoryRecorder implements Recorder {
  /** Undefined if the store keeps none. */
  readonly stories: StoryNotes | undefined;
  readonly #context: SessionContext;
  readonly #notes: OpenedHistory['notes'];
  readonly #owned: OwnedHistory;
  readonly #payloads: boolean;
  readonly #queue = new EntryQueue();
  #writer: LogWriter | TableWriter;
  /** The numbers of the first entry that is not written, and of the first one after the rows of a snapshot or repair. */
  #written = 0;
  #tableEnd = 0;
  /**
   * `#untrackedEnd` is the number after the last entry whose event the executor never got, because it needed no handler
   * call. `#tracked` is the executor's count of events at the latest `add`: if the count has not grown, the executor
   * did not get the new event.
   */
  #untrackedEnd = 0;
  #tracked = 0;
  /** The executor's count of settled events at the last write. */
  #settled = 0;
  /** The queue has every event that was read after this position. */
  #recentAfter: Position;
  /** The size of the content in the queue. */
  #bytes = 0;
  /** Where the log continues after the rows of a snapshot or repair. */
  #logStart: Position | null = null;
  #writing: Promise<unknown> = Promise.resolve();
  #hasFailed = false;

  constructor(context: SessionContext, { owned, writer, notes }: OpenedHistory, rebuilt?: Rebuilt) {
    this.#notes = notes;
    this.#context = context;
    this.#owned = owned;
    this.#writer = writer;
    this.#recentAfter = context.stream.offset.watermark;
    this.#payloads = context.config.history?.payloads ?? false;
    this.stories = owned.store.addStories && new StoryNotes(context, this.#queue, owned, rebuilt);
  }

  add(event: OutboxEvent, filtered: boolean, isErased = false): void {
    // This flattens the position's concatenated string. Before `push`, that saves V8 from walking its parts twice.
    const isOfLog = isLogPosition(event.position);
    const entry = isErased ? erasedEntryOf(event, filtered) : entryOf(event, this.#payloads, filtered);
    this.#queue.push(entry);
    const { progress } = this.#context.executor;
    const { tracked } = progress;
    if (tracked === this.#tracked) this.#untrackedEnd = this.#queue.end;
    else progress.recordNewestAs(this.#queue.end - 1);
    if (!filtered && this.stories?.wouldIgnore(event) === true)
      this.#queue.setOutcome(this.#queue.end - 1, 0, true);
    this.#tracked = tracked;
    if (!isOfLog) {
      this.#tableEnd = this.#queue.end;
      if (this.#writer instanceof TableWriter) this.#writer.noteType(event);
    }
    this.#bytes += entry.content?.bytes ?? 0;
  }

  passed(position: Position): void {
    if (this.#logStart === null && isLogPosition(position)) this.#logStart = position;
  }

  get isFull(): boolean {
    const { events, bytes } = this.#context.config.window;
    return this.#queue.end - this.#written >= WINDOWS * events || this.#bytes >= WINDOWS * bytes;
  }

  get needsCommit(): boolean {
    return this.isFull || this.stories?.isDue === true;
  }

  /** The latest events that were read and not filtered, whether or not they are written yet. None is missing after `after`. */
  recent(): { readonly after: Position; readonly events: readonly RecentEvent[] } {
    const entries = [...this.#queue.range(this.#queue.first, this.#queue.end)];
    return { after: this.#recentAfter, events: entries.filter(({ filtered }) => filtered !== true) };
  }

  /** The entries with these ids that the history may not have yet. */
  unwritten(ids: ReadonlySet<string>): HistoryEntry[] {
    const found: HistoryEntry[] = [];
    for (let entry = this.#written; entry < this.#queue.end; entry += 1)
      if (ids.has(this.#queue.idOf(entry))) found.push(this.#queue.get(entry));
    return found;
  }

  get revision(): number {
    return this.#owned.revision;
  }

  /** Makes the history cover everything that is settled now. Returns the records to save with the watermark. */
  async beforeCommit(watermark: Position): Promise<Records> {
    const { config } = this.#context;
    await this.#exclusively(() => this.#write());
    if (config.partition !== undefined) {
      await this.#saveEnd();
      return {};
    }
    const reused = this.#notes.all.get(REUSED_UP_TO);
    return {
      historyMark: this.#writer instanceof LogWriter ? this.#writer.mark(watermark) : '',
      ...(reused && { reusedUpTo: REUSED_UP_TO.note.encode(reused) }),
    };
  }

  /** Never rejects. */
  async close(): Promise<void> {
    if (this.#hasFailed) return;
    this.stories?.flush();
    await this.#saveEnd().catch((error: unknown) => {
      this.#context.log.debug({ err: errorFields(error) }, 'cannot store the end of the history');
    });
  }

  #saveEnd(): Promise<void> {
    return this.#exclusively(async () => {
      if (this.#writer instanceof LogWriter) await this.#writer.saveEnd();
      await this.stories?.noteRepeats();
      if (this.#owned.stories.length > 0) await this.#owned.saveSettled();
    });
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    const done = this.#writing.then(async () => {
      const mustReload = this.#hasFailed;
      this.#hasFailed = true;
      if (mustReload) await this.#owned.reload();
      await work();
      this.#hasFailed = false;
    });
    this.#writing = done.catch(() => undefined);
    return done;
  }

  async #write(): Promise<void> {
    const { progress } = this.#context.executor;
    const { watermark } = progress;
    const queue = this.#queue;
    const { stories } = this;
    const isStalled = progress.settled === this.#settled && stories?.hasFailures === true;
    const keptBack = this.isFull || isStalled ? 0 : progress.unsettledTail;
    const end = Math.max(queue.end - keptBack, this.#untrackedEnd, this.#written, stories?.failedEnd ?? 0);
    this.#settled = progress.settled;
    this.#owned.noteUnsettled(progress.takeChanges());
    this.#owned.seen(queue.range(this.#written, end));
    stories?.take(this.#written, end, this.#owned.settled);
    await this.#record(end, watermark);
    await stories?.noteRepeats();
    await this.#owned.saveSettled();
    this.#written = end;
    this.#bytes -= queue.dropContentBefore(end);
    if (end - RECENT <= queue.first) return;
    this.#recentAfter = queue.get(end - RECENT - 1).position;
    queue.first = end - RECENT;
  }

  async #record(end: number, watermark: Position): Promise<void> {
    const { stream } = this.#context;
    const entries = this.#queue.range(this.#written, end);
    const fromTable = Math.max(0, Math.min(end, this.#tableEnd) - this.#written);
    const last = entries.at(-1)?.position ?? watermark;
    if (this.#writer instanceof TableWriter) {
      await this.#writer.write(entries.slice(0, fromTable));
      if (!isLogPosition(last) && !isLogPosition(watermark)) return;
      invariant(this.#logStart !== null, 'the source returned no log position for the end of its snapshot');
      await this.#writer.finish(this.#logStart);
      this.#writer = new LogWriter(this.#owned, this.#logStart, (a, b) => stream.compare(a, b));
      await this.#writer.saveEnd();
    }
    const isBehind =
      !isLogPosition(last) || (isLogPosition(watermark) && stream.compare(last, watermark) < 0);
    const through = isBehind ? watermark : last;
    if (isLogPosition(through)) await this.#writer.write(entries.slice(fromTable), through);
  }
}
