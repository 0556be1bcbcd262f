import { PagedList, type ListOf } from '../ledger/ledger.js';
import { CHECK, type RowCounts } from '../ledger/records.js';
import type { VerifyContext } from './context.js';

/**
 * Milliseconds: the time between saves, and the age at which saved progress is ignored because the table may have
 * changed too much.
 */
const SAVE_INTERVAL = 5_000;
const LIFETIME = 3_600_000;

/**
 * Saves the progress of a `RowCheck`, so that the next process can continue the planning of a repair after an
 * interruption. That check reads the row of each recorded event, which is most of the planning's work.
 */
export class CheckProgress {
  readonly #record: ListOf<typeof CHECK>;
  readonly #log: VerifyContext['log'];
  #subject = '';
  #savedAt = 0;
  #exists = false;

  constructor({ lists, pipeline, log }: VerifyContext) {
    this.#record = new PagedList(lists, pipeline, CHECK);
    this.#log = log;
  }

  async load(subject: string): Promise<RowCounts | null> {
    const saved = await this.#record.readNote();
    [this.#subject, this.#savedAt, this.#exists] = [subject, Date.now(), saved !== null];
    if (saved?.subject !== subject || Date.now() - saved.at > LIFETIME) return null;
    this.#log.info({ entries: saved.counts.entries }, 'continuing an earlier comparison');
    return saved.counts;
  }

  async saveIfDue(counts: RowCounts): Promise<void> {
    if (Date.now() - this.#savedAt < SAVE_INTERVAL) return;
    [this.#savedAt, this.#exists] = [Date.now(), true];
    await this.#record.writeNote({ subject: this.#subject, at: this.#savedAt, counts });
  }

  /** Never rejects: a record that stays behind expires. */
  async remove(): Promise<void> {
    if (this.#exists) await this.#record.remove().catch(() => undefined);
  }
}
