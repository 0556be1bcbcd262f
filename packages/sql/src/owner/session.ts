import type { Duplex } from 'node:stream';
import type { ReachedServer } from './address-watch.js';

/** One login, as its owner sees it, whatever the driver. `isPrimary` is as of the login. */
export interface DriverSession extends ReachedServer {
  /** The session is open until this is destroyed. */
  readonly socket: Pick<Duplex, 'destroyed' | 'once'>;
  /** Logs out, waiting at most a second for a server that may be gone. Does not reject. */
  end(): Promise<void>;
  /** Closes the socket at once. Its user sees a lost connection with this reason. */
  fail(reason: Error): void;
}

/** A session, with whatever its user has prepared on it. */
export interface Connected {
  readonly session: DriverSession;
  /**
   * The account's grants at the login, on a server that applies some of them only then, as MySQL does. An older session would list
   * a new grant and still hide the tables that it covers, and `verify` would call the rest complete.
   */
  readonly grants?: string | undefined;
}
