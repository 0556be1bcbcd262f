import { TcpProxy } from '@strandline/test-kit';
import { now } from '../readers/reading.js';
import { median } from '../report/statistics.js';
import { connectEffects } from './effects-database.js';

/** Milliseconds in each direction. */
const DELAY = 1;
const PINGS = 50;

/** Adds 2 ms to every round trip to a database, for the log and for the effects. */
export class DelayedNetwork implements AsyncDisposable {
  /** Milliseconds of a trivial query on each route. Timers are late, so this is more than 2. */
  readonly roundTrips: number[] = [];
  readonly #proxies: TcpProxy[] = [];

  readonly route = async (url: string): Promise<string> => {
    const proxy = await TcpProxy.start(url);
    this.#proxies.push(proxy);
    proxy.delay(DELAY);
    await using effects = connectEffects(proxy.url);
    const times: number[] = [];
    for (let ping = 0; ping < PINGS; ping += 1) {
      const startedAt = now();
      await effects.query('select 1');
      times.push(now() - startedAt);
    }
    this.roundTrips.push(median(times));
    return proxy.url;
  };

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.#proxies) await proxy[Symbol.asyncDispose]();
  }
}
