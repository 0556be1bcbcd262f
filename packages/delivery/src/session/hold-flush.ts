import type { Executor } from '@strandline/core';
import type { Components } from './shutdown.js';

type Parts = Components & { readonly executor: Executor };

/**
 * Saves a session's progress for a rebuild, which learns from the offset and the dead letters what the live handler has handled.
 * Until they are saved, a handled event looks pending, and the rebuild would give it to the handler as a new one.
 *
 * No call of a held key begins, so a save stays valid until a replay holds further keys or a running call of a held key ends.
 */
export class HoldFlush {
  readonly #session: Parts;
  readonly #onSaved: (() => void) | undefined;
  /** The holds and their running calls when the last successful save began. */
  #savedFor: string | null = null;
  #isSaving = false;

  constructor(session: Parts, onSaved: (() => void) | undefined) {
    this.#session = session;
    this.#onSaved = onSaved;
  }

  /** Whether the stores have the result of every call of a held key that has ended. If not, it begins to save them. */
  ensureSaved(): boolean {
    const { executor, dispatcher, controls } = this.#session;
    const running = dispatcher.inFlight.keys().filter((key) => !executor.holds.mayRun(key));
    const state = JSON.stringify([controls?.replayHoldsAdded, running]);
    if (state !== this.#savedFor && !this.#isSaving) void this.#save(state);
    return state === this.#savedFor;
  }

  /** A save that fails is repeated at the next report. */
  async #save(state: string): Promise<void> {
    const { committer, deadLetters } = this.#session;
    this.#isSaving = true;
    const [isSaved] = await Promise.all([committer.flush(), deadLetters?.markHandled()]);
    this.#isSaving = false;
    if (!isSaved) return;
    this.#savedFor = state;
    this.#onSaved?.();
  }
}
