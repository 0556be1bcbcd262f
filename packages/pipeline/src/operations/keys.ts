import { shortError } from '@strandline/core';
import type { Run } from '../session/session.js';
import { eventOf, letterViewOf, liveViewOf, NAMED_LETTERS, type KeyView } from '../status/key-view.js';
import { listStrands, type StrandList, type StrandQuery } from '../status/strand-list.js';
import type { PipelineDesk } from './dead-letters.js';
import { hasKey, notOwner, runWith, type ControlParts } from './controls.js';
import type { Happenings } from '../telemetry/key-history.js';
import { unknownEvent } from '../session/interventions.js';

/** Characters of a payload that are shown. */
const SHOWN = 16 * 1024;
const MOST_SHOWN = 1024 * 1024;

/** The payload of an event that waits. */
export interface PayloadView {
  /** Its exact text, or the beginning of it; null when the event has none. */
  readonly text: string | null;
  /** Characters that the whole text has. */
  readonly length: number;
  readonly cut: boolean;
}

export interface StrandDeskParts extends ControlParts {
  readonly happenings: Happenings;
  readonly deadLetters: PipelineDesk | null;
  /** Whether the runs of this process have all of the log: else a key that none of them has may be another process's. */
  readonly hasAll: () => Promise<boolean>;
}

/** What can be seen of a pipeline's keys, from the process that works on it. */
export class StrandDesk {
  readonly #parts: StrandDeskParts;

  constructor(parts: StrandDeskParts) {
    this.#parts = parts;
  }

  async list(query: StrandQuery): Promise<StrandList> {
    const runs = this.#parts.runs();
    if (runs.length === 0) throw await notOwner(this.#parts);
    return listStrands(runs, query);
  }

  async key(key: string): Promise<KeyView> {
    const { name, offsets, happenings } = this.#parts;
    const run = runWith(this.#parts.runs(), key) ?? null;
    const isHere = run !== null && hasKey(run, key);
    const [controls, letters, owned] = await Promise.all([
      // The owner knows them, also while the store is away.
      run?.orders?.controls ?? offsets.controls.load(name),
      this.#lettersOf(key),
      isHere || (run !== null && this.#parts.hasAll()),
    ]);
    const live = run === null ? { strand: null, waiting: [], parked: null } : liveViewOf(run, key);
    return {
      ...{ key, owned, ...live, ...letters },
      held: controls.held.find((one) => one.key === key) ?? null,
      paused: controls.paused,
      happenings: happenings.of(key),
    };
  }

  async payload(key: string, position: string, limit = SHOWN): Promise<PayloadView> {
    const run = await this.#owned(key);
    const event = eventOf(run, key, position);
    if (event === null) throw unknownEvent(key, position);
    const text = event.payloadText;
    if (text === null) return { text, length: 0, cut: false };
    const shown = text.slice(0, Math.max(0, Math.min(limit, MOST_SHOWN)));
    return { text: shown, length: text.length, cut: shown.length < text.length };
  }

  async #lettersOf(key: string): Promise<Pick<KeyView, 'letters' | 'lettersError'>> {
    const { deadLetters } = this.#parts;
    if (deadLetters === null) return { letters: null, lettersError: null };
    try {
      const letters = await deadLetters.list({ key }, { limit: NAMED_LETTERS });
      return { letters: letters.map(letterViewOf), lettersError: null };
    } catch (error) {
      return { letters: null, lettersError: shortError(error) };
    }
  }

  async #owned(key: string): Promise<Run> {
    return runWith(this.#parts.runs(), key) ?? Promise.reject(await notOwner(this.#parts));
  }
}
