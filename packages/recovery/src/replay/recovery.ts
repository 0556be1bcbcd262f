import { advise, strandline, warning, type HeldKey, type Logger } from '@strandline/core';
import {
  byReplay,
  errorFields,
  isRetryable,
  replayHoldOf,
  replayHolds,
  type ReplayHold,
} from '@strandline/delivery';
import { editHolds, heartbeats, type ReplayHost } from './holds/hold-store.js';
import { noteOf, withNote, type HoldNote } from './request/hold-note.js';
import type { ReplayOptions } from './request/options.js';

/** Milliseconds between checks. */
const CHECK = 5_000;
/** Checks in a row that must find no process. It leaves time for the replay's own process to come back. */
const MISSED = 3;

/** Resolves when the replay runs. */
type Resume = (options: ReplayOptions, note: HoldNote) => Promise<void>;

/**
 * Lets the pipeline's owner finish the replays whose process has disappeared, so that their keys do not wait for ever.
 *
 * If the process of a rebuild is killed, its hold stays, because the keys may be half rebuilt. The owner looks for
 * holds that are marked `automatic` and have no heartbeat. After `MISSED` such checks in a row, it resumes the replay
 * with the options in the hold's note.
 */
export class ReplayRecovery {
  readonly #live: ReplayHost;
  readonly #resume: Resume;
  readonly #log: Logger;
  #missed = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(live: ReplayHost, resume: Resume, log: Logger) {
    this.#live = live;
    this.#resume = resume;
    this.#log = log;
  }

  start(): void {
    if (this.#closed) return;
    this.#timer = setTimeout(() => {
      void this.#check()
        .catch((error: unknown) => {
          if (!this.#closed)
            this.#log.warn(
              {
                err: errorFields(error),
                ...warning(
                  'REPLAY_UNFINISHED',
                  advise`If this repeats, correct the cause and run the replay again. ${strandline('keys', 'list')} shows the keys that it holds.`,
                ),
              },
              'Cannot resume an unfinished replay.',
            );
        })
        .then(() => {
          this.start();
        });
    }, CHECK).unref();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer);
  }

  async #check(): Promise<void> {
    const [session] = this.#live.sessions();
    const holds = replayHolds(session?.controls?.current ?? { held: [] }).filter(
      ({ entry }) => noteOf(entry)?.automatic === true,
    );
    const before = this.#missed;
    this.#missed = new Map();
    const running = holds.length === 0 ? [] : await heartbeats(this.#live);
    for (const [hold] of byReplay(holds)) {
      if (running.some(({ replay }) => replay === hold.replay)) continue;
      const missed = (before.get(hold.replay) ?? 0) + 1;
      if (missed < MISSED) this.#missed.set(hold.replay, missed);
      else await this.#takeOver(hold);
    }
  }

  /**
   * Clears `automatic` before it resumes the replay. Only one process can make that change, so only one resumes it. And
   * if the replay crashes this process too, the next owner does not try it again.
   */
  async #takeOver({ entry, replay, key }: ReplayHold): Promise<void> {
    const note = noteOf(entry);
    if (note === null || !(await this.#setAutomatic(replay, false))) return;
    const { from, to, type, handler, allowIncomplete, fromTable, several } = note;
    const options = {
      as: replay,
      from,
      to,
      type,
      allowIncomplete,
      ...(note.acceptOrder === true && { acceptOrder: true }),
      fromTable,
      key: several ? undefined : key,
    };
    this.#log.warn({ replay }, 'The process of an unfinished replay is gone; finishing the replay here.');
    try {
      await this.#resume({ ...options, ...(handler === undefined ? {} : { handler }) }, note);
    } catch (error) {
      if (isRetryable(error) || this.#closed) await this.#setAutomatic(replay, true);
      throw error;
    }
  }

  /** Whether this call has changed it. */
  async #setAutomatic(replay: string, automatic: boolean): Promise<boolean> {
    const isOwn = (entry: HeldKey): boolean => replayHoldOf(entry)?.replay === replay;
    let changed = false;
    await editHolds(this.#live, (held) => {
      changed = held.some((entry) => isOwn(entry) && noteOf(entry)?.automatic !== automatic);
      return changed ? held.map((entry) => (isOwn(entry) ? withNote(entry, { automatic }) : entry)) : null;
    });
    return changed;
  }
}
