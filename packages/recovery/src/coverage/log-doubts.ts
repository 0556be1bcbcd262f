import { hash } from 'node:crypto';
import {
  advise,
  givingUp,
  joined,
  remedyOf,
  strandline,
  type IdListStore,
  type LogDoubt,
  type OnDoubt,
  type Remedy,
} from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { Ledger } from '../ledger/ledger.js';
import { ACCEPTED } from '../ledger/records.js';

/*
 * One rule for every reason why a log may lack events, such as a replication filter or a new server that cannot be checked. Until an
 * operator has accepted the doubt, the owner stops at it, `setup` fails, and `verify` and a replay exit with 5.
 *
 * Only acceptances are stored. A doubt is found anew by whoever reads the log, so it ends with its cause.
 */

/** The stop at a doubt. */
export class DoubtError extends PipelineError {
  readonly doubt: LogDoubt;

  constructor(doubt: LogDoubt, acceptance: Remedy) {
    // A statement can end with a comment.
    const separator = /[.;]$/.test(remedyOf(doubt.remedy).remedy) ? ' ' : '. ';
    super('PIPELINE_LOG_DOUBT', doubt.problem, joined([doubt.remedy, acceptance], separator));
    this.doubt = doubt;
  }
}

/** The doubts that one process or command has met. The SQL store is read only if there are any. */
export class LogDoubts {
  readonly #pipeline: string;
  readonly #lists: IdListStore | undefined;
  readonly #found = new Map<string, LogDoubt>();
  #ledger: Ledger | null = null;

  constructor({ name, deadLetters }: Pick<PipelineConfig, 'name' | 'deadLetters'>) {
    this.#pipeline = name;
    this.#lists = deadLetters?.idLists?.();
  }

  /** Whether there is a SQL store for acceptances. */
  get areAcceptable(): boolean {
    return this.#lists !== undefined;
  }

  get found(): readonly LogDoubt[] {
    return [...this.#found.values()];
  }

  /** The doubts that were not accepted as of the last `load`. */
  get open(): readonly LogDoubt[] {
    return this.found.filter((doubt) => !this.isAccepted(doubt));
  }

  /** For a command, which reads on and reports the doubt. */
  readonly note: OnDoubt = (doubt) => {
    const id = idOf(doubt.name, doubt.occurrence);
    if ((doubt.order ?? '') >= (this.#found.get(id)?.order ?? '')) this.#found.set(id, doubt);
  };

  /** For the owner. The acceptance may not have been loaded yet, so the caller asks `refuse` before it gives up. */
  readonly stop: OnDoubt = (doubt) => {
    if (!this.isAccepted(doubt)) throw this.errorOf(doubt);
  };

  isAccepted({ name, occurrence, order = '' }: LogDoubt): boolean {
    return [idOf(name), idOf(name, occurrence)].some((id) => {
      const note = this.#ledger?.get(ACCEPTED, id) ?? null;
      return note !== null && note >= order;
    });
  }

  /** Throws unless the SQL store has an acceptance. */
  async refuse(doubt: LogDoubt): Promise<void> {
    await this.#lists?.prepare();
    this.learn(await Ledger.read(this.#lists, this.#pipeline));
    this.stop(doubt);
  }

  /** Resolves with `open`. If the store cannot be read, as before its tables exist, the doubts stay open. */
  async load(): Promise<readonly LogDoubt[]> {
    if (this.open.length === 0) return [];
    const ledger = await Ledger.read(this.#lists, this.#pipeline).catch(() => null);
    if (ledger !== null) this.learn(ledger);
    return this.open;
  }

  learn(ledger: Ledger): void {
    this.#ledger = ledger;
  }

  /**
   * Stores an operator's acceptance, or the table's proof that an occurrence has added no row.
   *
   * @param isLasting the table cannot be compared either, so the acceptance covers later occurrences too
   */
  async accept({ name, occurrence, order, problem }: LogDoubt, isLasting = false): Promise<void> {
    await this.#lists?.prepare();
    const ledger = await Ledger.read(this.#lists, this.#pipeline);
    await ledger.set(ACCEPTED, order ?? problem, idOf(name, isLasting ? '' : occurrence));
    this.learn(ledger);
  }

  errorOf(doubt: LogDoubt): DoubtError {
    const command = strandline('verify', '--accept');
    const steps = this.areAcceptable
      ? advise`To continue with this doubt, run ${command} once.`
      : advise`To continue with this doubt, give the pipeline a SQL store with deadLetters, and run ${command} once.`;
    return new DoubtError(doubt, givingUp(steps, 'any events that the log lacks for this reason'));
  }
}

/** A name can be longer than a list's, and MySQL compares those without regard to case. */
function idOf(name: string, occurrence = ''): string {
  return hash('sha256', `${name}\n${occurrence}`).slice(0, 40);
}
