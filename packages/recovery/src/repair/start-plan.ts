import { randomBytes } from 'node:crypto';
import type { HistoryEntry, IdListStore, Position } from '@strandline/core';
import { repairOf } from '@strandline/delivery';
import { Ledger } from '../ledger/ledger.js';
import { START, START_ENTRIES, type StartNote } from '../ledger/records.js';

/**
 * The plan of `startFrom`: a copy of another pipeline's history entries, which a new pipeline delivers before its log,
 * as it would a repair. Because it is a copy, the other pipeline's entries can expire, be repaired or be removed
 * meanwhile.
 */
export class StartPlan {
  readonly #ledger: Ledger;
  #note: StartNote;

  static among(ledger: Ledger): StartPlan | null {
    const note = ledger.get(START);
    return note && new StartPlan(ledger, note);
  }

  static async load(lists: IdListStore, pipeline: string): Promise<StartPlan | null> {
    return StartPlan.among(await Ledger.read(lists, pipeline));
  }

  /** Replaces any earlier plan. Null if the store has lost writes meanwhile. */
  static async write(
    lists: IdListStore,
    pipeline: string,
    origin: Pick<StartNote, 'pipeline' | 'omissions'>,
    entries: AsyncIterable<readonly HistoryEntry[]>,
  ): Promise<StartPlan | null> {
    const ledger = await Ledger.read(lists, pipeline);
    for (const id of ledger.ids(START_ENTRIES)) await ledger.list(START_ENTRIES, id).remove();
    const plan = randomBytes(8).toString('hex');
    await ledger.set(START_ENTRIES, '', plan);
    const events = await ledger.list(START_ENTRIES, plan).write(entries);
    if (!(await Ledger.read(lists, pipeline)).has(START_ENTRIES, plan)) return null;
    await ledger.set(START, { ...origin, plan, events, isOver: false, caughtUpAt: null });
    return StartPlan.among(ledger);
  }

  private constructor(ledger: Ledger, note: StartNote) {
    this.#ledger = ledger;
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

  /** The next entries after `row`, which must not be the plan's last row. Null if the entries have been deleted. */
  after(row: number): Promise<readonly HistoryEntry[] | null> {
    return this.#ledger.list(START_ENTRIES, this.#note.plan).from(row);
  }

  async idsAfter(row: number): Promise<readonly string[] | null> {
    return (await this.after(row))?.map(({ id }) => id) ?? null;
  }

  /** The ids of all entries. It ends early once they are deleted. */
  async *ids(): AsyncGenerator<readonly string[]> {
    for (let row = 0; row < this.#note.events;) {
      const ids = await this.idsAfter(row);
      if (ids === null) return;
      yield ids;
      row += ids.length;
    }
  }

  async update(change: Partial<StartNote>): Promise<void> {
    const note = { ...this.#note, ...change };
    await this.#ledger.set(START, note);
    this.#note = note;
  }

  removeEntries(): Promise<void> {
    return this.#ledger.list(START_ENTRIES, this.#note.plan).remove();
  }
}
