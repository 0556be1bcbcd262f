import type { PipelineResponse } from '@strandline/admin';
import { isOutOfReach } from '../api/balancer.ts';
import { openLive, type EventStream } from '../api/client.ts';

/** Milliseconds between searches for an owner that is out of reach. */
const SEARCH_DELAY = 5_000;

/**
 * Decides which process the live stream comes from. The page keeps one stream and not one for each owner, because all its tabs share
 * the browser's six connections to a host.
 *
 * The stream moves to the owner of the shown pipeline. But a balancer that prefers the process with the fewest connections then takes
 * every other request to a standby. In that case the stream leaves the owner and stays away, since a standby has the owner's report,
 * whereas lists and actions need the owner itself.
 */
export class StreamPlace {
  #staysAway = false;
  #searchAt = 0;

  /**
   * Opens a stream at a better process, if there is one. Throws `Problem`.
   *
   * @param shown as the present stream describes it
   */
  async better({ name, owned }: PipelineResponse): Promise<EventStream | null> {
    if (owned !== false) {
      if (!(await isOutOfReach(name))) return null;
      this.#staysAway = true;
      return openLive();
    }
    if (this.#staysAway || Date.now() < this.#searchAt) return null;
    const found = await openLive(name).catch(() => null);
    if (found === null) this.#searchAt = Date.now() + SEARCH_DELAY;
    return found;
  }
}
