import {
  advise,
  strandline,
  StrandlineError,
  warning,
  type InstanceReport,
  type Logger,
  type StateStore,
} from '@strandline/core';
import { errorFields } from '../support/error-fields.js';

/** Milliseconds between checks for tables that were missing. */
const RECHECK = 5_000;

/**
 * Decides whether the SQL store's state tables can be used. A role without DDL rights cannot create them, and keeps its
 * state in the offset store until another role has.
 */
export class StateTables {
  /** Whether the pipeline was started in this process, as opposed to being defined for a command. */
  isStarted = false;
  readonly #store: StateStore;
  readonly #log: Logger;
  #state: 'unknown' | 'usable' | 'missing' | 'cannot-create' = 'unknown';
  #checkedAt = 0;
  #unreadableUntil = 0;
  #checking: Promise<void> | null = null;

  constructor(store: StateStore, log: Logger) {
    this.#store = store;
    this.#log = log;
  }

  /** Null while the tables cannot be used. */
  async open(create: boolean = this.isStarted): Promise<StateStore | null> {
    while (this.#checking !== null) await this.#checking;
    if (this.#isDue(create)) {
      this.#checking = this.#check(create && this.#state !== 'cannot-create').finally(() => {
        this.#checking = null;
      });
      await this.#checking;
    }
    return this.#state === 'usable' ? this.#store : null;
  }

  /**
   * The reports in the tables. A command reads them without `open`, whose check of the write privileges can fail or wait
   * although the owner is reporting there.
   */
  async reports(pipeline: string): Promise<readonly InstanceReport[]> {
    if (this.isStarted || this.#state === 'usable')
      return (await (await this.open())?.instances.list(pipeline)) ?? [];
    if (performance.now() < this.#unreadableUntil) return [];
    return this.#store.instances.list(pipeline).catch((error: unknown) => {
      if (!(error instanceof StrandlineError) || error.code !== 'LETTERS_SCHEMA') throw error;
      this.#unreadableUntil = performance.now() + RECHECK;
      return [];
    });
  }

  #isDue(create: boolean): boolean {
    if (this.#state === 'usable') return false;
    if (this.#state === 'unknown' || (this.#state === 'missing' && create)) return true;
    return performance.now() - this.#checkedAt >= RECHECK;
  }

  async #check(create: boolean): Promise<void> {
    const wasRefused = this.#state === 'cannot-create';
    try {
      const problem = await this.#store.open({ create });
      if (problem === null) {
        this.#state = 'usable';
        if (wasRefused)
          this.#log.info({}, 'The state tables exist now; moving pause, holds and status there.');
      } else if (create) {
        this.#state = 'cannot-create';
        this.#log.warn(
          {
            ...warning(
              'LETTERS_SCHEMA',
              advise`As a privileged user, run the SQL that ${strandline('migrate')} prints.`,
            ),
            err: errorFields(problem),
          },
          'Cannot use the state tables; keeping pause, holds and status in the offset store.',
        );
      } else if (!wasRefused) this.#state = 'missing';
    } catch (error) {
      // A process that does not use the tables does not depend on their server either.
      if (!wasRefused) throw error;
    } finally {
      this.#checkedAt = performance.now();
    }
  }
}
