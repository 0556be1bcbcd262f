import type { Controls, ControlStore, HeldKey, Logger, Offset, Order } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { changeControls, withEntries } from '../state/change-controls.js';
import { replayHoldOf } from '../state/replay-holds.js';
import { recordsOf, type ControlsVersion } from '../support/progress.js';

/** Milliseconds between a standby's polls. */
const POLL_INTERVAL = 1_000;

/**
 * The number of versions of the controls that are kept. The store may go back and change again before this process
 * takes over.
 */
const VERSIONS = 8;

export function versionOf({ revision, paused, held }: Controls): ControlsVersion {
  return { revision, entries: held.length + Number(paused !== null) };
}

export function isVersionOf(controls: Controls, version: ControlsVersion | undefined): boolean {
  const { revision, entries } = versionOf(controls);
  return revision === version?.revision && entries === version.entries;
}

/** The pauses and holds that this process has seen, to put them back when the SQL store has lost them between two sessions. */
export class ControlMemory {
  readonly #store: ControlStore;
  readonly #pipeline: string;
  readonly #log: Logger;
  /** One for each version, oldest first. `seenAt` is when they were last known to be current, ISO 8601. */
  #seen: readonly { readonly controls: Controls; readonly seenAt: string }[] = [];

  constructor(store: ControlStore, pipeline: string, log: Logger) {
    this.#store = store;
    this.#pipeline = pipeline;
    this.#log = log;
  }

  remember(controls: Controls, seenAt: string = new Date().toISOString()): void {
    const others = this.#seen.filter((one) => !isVersionOf(one.controls, versionOf(controls)));
    this.#seen = [...others, { controls, seenAt }].slice(-VERSIONS);
  }

  /** Polls and remembers the controls while this process is a standby. Never rejects. */
  async follow(signal: AbortSignal): Promise<void> {
    for (let revision = -1; !signal.aborted;) {
      const found = await this.#store.newer(this.#pipeline, revision).catch(() => null);
      if (found !== null) this.remember(found);
      revision = found?.revision ?? revision;
      await pause(POLL_INTERVAL, signal);
    }
  }

  /**
   * The controls for a session that begins at this offset. If the store has lost holds that this process never saw, it
   * pauses the pipeline.
   */
  async load({ identity }: Offset): Promise<Controls> {
    const stored = await this.#store.load(this.#pipeline);
    const { revision, entries } = recordsOf(identity).controls ?? { revision: 0, entries: 0 };
    if (stored.revision >= revision) return stored;
    const known = this.#seen.find(({ controls }) => isVersionOf(controls, { revision, entries }));
    if (known !== undefined) {
      this.#log.warn({}, 'The SQL store had lost changes of the pause and holds; saving them again.');
      // If a replay's hold has reappeared, the store lost its release and perhaps the replay's last effects. Keep the
      // hold, so that the owner runs the replay again.
      const isNew = (entry: Order | HeldKey): boolean =>
        entry.at >= known.seenAt || ('key' in entry && replayHoldOf(entry) !== null);
      return changeControls(this.#store, this.#pipeline, (read) => withEntries(known.controls, read, isNew));
    }
    if (entries === 0) return stored;
    const note = 'the SQL store has lost a pause or hold, so set the holds again first';
    const paused = { by: 'strandline', at: new Date().toISOString(), note };
    return changeControls(this.#store, this.#pipeline, (read) =>
      read.paused === null ? { paused, held: read.held } : null,
    );
  }
}
