import type { CheckpointStore } from '@strandline/core';

/** A former primary does not stay up for many failovers. */
const REMEMBERED = 8;

/** The servers that a process has found its SQL store on. An inbox that is still on an earlier one must not write there. */
export class StoreServers {
  readonly #store: CheckpointStore | undefined;
  #servers: readonly string[] = [];

  constructor(store: CheckpointStore | undefined) {
    this.#store = store;
  }

  /** Asks the store where it is now. Returns `CallRecord.storeServers`. */
  async look(): Promise<string | null> {
    const now = (await this.#store?.instance?.()) ?? null;
    if (now === null) return null;
    this.#servers = [now, ...this.#servers.filter((server) => server !== now)].slice(0, REMEMBERED);
    return this.#servers.join('\n');
  }
}
