import { randomBytes } from 'node:crypto';
import type { HistoryEntry, IdListStore, Position } from '@strandline/core';
import { repairOf } from '@strandline/delivery';

const NOTE = 'start from';
const PREFIX = 'start:';

/** A page is numbered by its first entry. One begins at each multiple of this, so it must not change. */
const PAGE = 500;
const PAGE_LENGTH = 4 * 1_024 * 1_024;

/** The record of a pipeline's start from the history of another. */
export interface StartNote {
  /** The plan that its repair positions name. */
  readonly plan: string;
  /** The other pipeline. */
  readonly pipeline: string;
  readonly events: number;
  /** Sentences that say which events of the range it lacks. */
  readonly omissions: readonly string[];
  /** The offset has left the entries, which are then deleted. */
  readonly isOver: boolean;
  /** ISO 8601 UTC. */
  readonly caughtUpAt: string | null;
}

/**
 * A copy of the history entries that a new pipeline delivers before its log. It is delivered as a repair is, and the copy makes
 * that independent of the other pipeline's retention, repairs and removal.
 */
export class StartPlan {
  readonly #lists: IdListStore;
  readonly #pipeline: string;
  #note: StartNote;

  /** @param notes all notes of the pipeline */
  static among(notes: ReadonlyMap<string, string>, lists: IdListStore, pipeline: string): StartPlan | null {
    const note = notes.get(NOTE);
    return note === undefined ? null : new StartPlan(lists, pipeline, JSON.parse(note) as StartNote);
  }

  static async load(lists: IdListStore, pipeline: string): Promise<StartPlan | null> {
    return StartPlan.among(await lists.notes(pipeline), lists, pipeline);
  }

  /** Replaces any earlier plan. Null if the store has lost writes meanwhile. */
  static async write(
    lists: IdListStore,
    pipeline: string,
    origin: Pick<StartNote, 'pipeline' | 'omissions'>,
    entries: AsyncIterable<readonly HistoryEntry[]>,
  ): Promise<StartPlan | null> {
    for (const list of (await lists.notes(pipeline)).keys())
      if (list.startsWith(PREFIX)) await lists.remove(pipeline, list);
    const plan = randomBytes(8).toString('hex');
    await lists.setNote(pipeline, PREFIX + plan, '');
    let [page, length, events] = [[] as string[], 0, 0];
    const flush = async (): Promise<void> => {
      await lists.setPage(pipeline, PREFIX + plan, events - page.length, page);
      [page, length] = [[], 0];
    };
    for await (const some of entries) {
      for (const text of some.map((entry) => JSON.stringify(entry))) {
        page.push(text);
        length += text.length;
        events += 1;
        if (events % PAGE === 0 || length >= PAGE_LENGTH) await flush();
      }
    }
    if (page.length > 0) await flush();
    if (!(await lists.notes(pipeline)).has(PREFIX + plan)) return null;
    const written = new StartPlan(lists, pipeline, {
      ...origin,
      plan,
      events,
      isOver: false,
      caughtUpAt: null,
    });
    await written.update({});
    return written;
  }

  private constructor(lists: IdListStore, pipeline: string, note: StartNote) {
    this.#lists = lists;
    this.#pipeline = pipeline;
    this.#note = note;
  }

  get note(): StartNote {
    return this.#note;
  }

  /** Whether an offset with this watermark has entries left to deliver. */
  hasEntriesAfter(watermark: Position): boolean {
    const at = repairOf(watermark);
    return at?.plan === this.#note.plan && at.row < this.#note.events;
  }

  /** Some of the entries after a row, which must not be the last. Null if they are gone. */
  async after(row: number): Promise<readonly HistoryEntry[] | null> {
    for (let first = row - (row % PAGE); ;) {
      const page = await this.#lists.page(this.#pipeline, PREFIX + this.#note.plan, first);
      if (page === null) return null;
      if (first + page.length > row)
        return page.slice(row - first).map((text) => JSON.parse(text) as HistoryEntry);
      first += page.length;
    }
  }

  /** The ids of all entries. It ends early once they are deleted. */
  async *ids(): AsyncGenerator<readonly string[]> {
    for (let row = 0; row < this.#note.events;) {
      const entries = await this.after(row);
      if (entries === null) return;
      yield entries.map(({ id }) => id);
      row += entries.length;
    }
  }

  async update(change: Partial<StartNote>): Promise<void> {
    const note = { ...this.#note, ...change };
    await this.#lists.setNote(this.#pipeline, NOTE, JSON.stringify(note));
    this.#note = note;
  }

  removeEntries(): Promise<void> {
    return this.#lists.remove(this.#pipeline, PREFIX + this.#note.plan);
  }
}
