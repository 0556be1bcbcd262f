import { pause } from '@strandline/core/timing';
import type { InstanceReporter } from '@strandline/delivery';
import { heartbeatOf, heartbeats } from '../replay/holds/hold-store.js';
import { taken } from '../replay/reading/open-replay.js';
import type { UnitsRequest } from '../replay/unit-loop.js';

/** Milliseconds. The report of a process that has crashed expires within this time. */
const REPORT_EXPIRY = 6_000;
const POLL_INTERVAL = 250;

/**
 * Lets one attempt at a time write the plan of a replay. The id lists check no epoch, so a slow attempt could otherwise
 * overwrite the plan of one that has overtaken it, and after a crash the owner would finish the wrong keys.
 *
 * The lock is a heartbeat. Each attempt writes its own before it looks for others, so of two attempts at least one sees
 * the other. If both do, the attempt with the higher id gives up, and the other waits until that heartbeat is gone.
 */
export class NameLock {
  readonly #replay: UnitsRequest;
  readonly #id = `${String(Date.now())} ${String(Math.random())}`;
  readonly #heartbeat: InstanceReporter;

  constructor(replay: UnitsRequest) {
    this.#replay = replay;
    this.#heartbeat = heartbeatOf(replay.live, { replay: replay.request.name, by: this.#id }, replay.log);
  }

  /**
   * Waits until no other attempt has the lock, without taking it. Throws `REPLAY_TAKEN` if the replay is still running
   * elsewhere, because the keys that a running replay holds change too fast to be taken over.
   */
  free(): Promise<void> {
    return this.#othersEnded(() => false);
  }

  /** Throws `REPLAY_TAKEN`. Call `release` then too. */
  async take(): Promise<void> {
    this.#heartbeat.start();
    await this.#heartbeat.idle();
    await this.#othersEnded((other) => other < this.#id);
  }

  /** Idempotent. Never rejects. */
  async release(): Promise<void> {
    await this.#heartbeat.end('left');
  }

  async #othersEnded(yieldsTo: (other: string) => boolean): Promise<void> {
    const { live, request, signal } = this.#replay;
    for (const since = performance.now(); ;) {
      const others = (await heartbeats(live)).filter(
        ({ replay, by }) => replay === request.name && by !== this.#id,
      );
      if (others.length === 0) return;
      if (others.some(({ by }) => yieldsTo(by)) || performance.now() - since > REPORT_EXPIRY)
        throw taken(request.name);
      await pause(POLL_INTERVAL, signal);
      signal.throwIfAborted();
    }
  }
}
