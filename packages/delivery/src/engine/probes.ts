import { PROBE_RULES, type Probe } from '@strandline/core';
import { SkipTrial } from './skip-trial.js';

/** Numbers the probes of one circuit breaker, and names the key of those that must go to a certain one. */
export class Probes {
  /** The key that an operator wants probed. */
  urgent: string | null = null;
  /** Null unless failed events are skipped. */
  readonly trial: SkipTrial | null;
  #sequence = 0;

  constructor(skips: boolean) {
    this.trial = skips ? new SkipTrial() : null;
  }

  /** @param activeKey an untried key that still receives events */
  next(activeKey: string | null): Probe {
    const sequence = this.#sequence;
    const trial = sequence % PROBE_RULES === PROBE_RULES - 1 ? this.trial?.key : null;
    const active = sequence % (2 * PROBE_RULES) === 0 ? activeKey : null;
    return { sequence, key: this.urgent ?? trial ?? active };
  }

  /** A call begins. It is a probe if the breaker is open. */
  began(isOpen: boolean): void {
    this.#sequence = isOpen ? this.#sequence + 1 : 0;
    if (!isOpen) this.trial?.reset();
    this.urgent = null;
  }
}
