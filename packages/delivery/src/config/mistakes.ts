import type { Logger, Mistake } from '@strandline/core';
import { problemWarning } from '../support/warnings.js';

/** Each misspelled type counts, so those need a limit. They must not crowd out the first mistake of another code. */
const MAX_MISTAKES = 16;

/** The mistakes that were found in a pipeline's handlers and filters. They last as long as the process, and so as its code. */
export class Mistakes {
  log: Logger | null = null;
  /** See `KeyMapping.lacksTypes`. */
  lacksTypes = false;
  readonly #found = new Map<string, Mistake>();
  readonly #forward: ((mistake: Mistake) => void) | undefined;

  /** @param forward in a worker thread, passes a new mistake to the main thread */
  constructor(
    readonly fails: boolean,
    forward?: (mistake: Mistake) => void,
  ) {
    this.#forward = forward;
  }

  report(mistake: Mistake): void {
    const { code, message } = mistake;
    const kind = code === 'EVENT_TYPE_UNMATCHED' ? message : code;
    if (this.#found.has(kind) || (kind !== code && this.#found.size >= MAX_MISTAKES)) return;
    this.#found.set(kind, mistake);
    this.#forward?.(mistake);
    this.log?.warn({ ...problemWarning('MISTAKE'), code, onMistake: this.fails ? 'fail' : 'warn' }, message);
  }

  list(): Mistake[] {
    return [...this.#found.values()];
  }
}
