import type { VerifyContext } from './context.js';

/** What a `RowCheck` has found in the first entries of the history. */
export interface RowCounts {
  entries: number;
  /** Recorded rows that are still there, and those of them that precede every gap. */
  kept: number;
  keptBeforeGaps: number;
  /** Recorded rows that are gone at any age, and those that something other than pruning has deleted. */
  gone: number;
  deleted: number;
  /** Whether a row was matched with the record of an undeliverable one, which has no checksum. */
  hasUnchecked: boolean;
}

interface Saved {
  /** Names the offset and the parts of the history. With others, the entries would be counted differently. */
  readonly subject: string;
  /** Unix milliseconds. */
  readonly at: number;
  readonly counts: RowCounts;
}

const NOTE = 'check';
/** Milliseconds between saves, and after which the table may have changed too much to rely on one. */
const SAVE_INTERVAL = 5_000;
const LIFETIME = 3_600_000;

/** Lets the next process continue the planning of a repair. Reading the row of each recorded event is most of that work. */
export class CheckProgress {
  readonly #context: VerifyContext;
  #subject = '';
  #savedAt = 0;
  #exists = false;

  constructor(context: VerifyContext) {
    this.#context = context;
  }

  async load(subject: string): Promise<RowCounts | null> {
    const { lists, pipeline, log } = this.#context;
    const saved = JSON.parse((await lists.notes(pipeline)).get(NOTE) ?? 'null') as Saved | null;
    [this.#subject, this.#savedAt, this.#exists] = [subject, Date.now(), saved !== null];
    if (saved?.subject !== subject || Date.now() - saved.at > LIFETIME) return null;
    log.info({ entries: saved.counts.entries }, 'continuing an earlier comparison');
    return saved.counts;
  }

  async saveIfDue(counts: RowCounts): Promise<void> {
    if (Date.now() - this.#savedAt < SAVE_INTERVAL) return;
    [this.#savedAt, this.#exists] = [Date.now(), true];
    const saved: Saved = { subject: this.#subject, at: this.#savedAt, counts };
    await this.#context.lists.setNote(this.#context.pipeline, NOTE, JSON.stringify(saved));
  }

  /** Never rejects: a record that stays behind expires. */
  async remove(): Promise<void> {
    if (this.#exists) await this.#context.lists.remove(this.#context.pipeline, NOTE).catch(() => undefined);
  }
}
