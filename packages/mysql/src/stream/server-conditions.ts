import type { SourceStatus } from '@strandline/core';
import { pause, unlessAborted } from '@strandline/core/timing';
import {
  ADDRESS_CHECK_INTERVAL,
  balancedAddress,
  findNewPrimary,
  type MysqlClient,
  type ReachedServer,
} from '@strandline/sql';
import { receivesWrites } from '../catalog/replication.js';
import { readFacts, type ServerFacts } from '../catalog/server.js';
import type { MysqlConfig } from '../config/config.js';
import { createConnector, withSession } from '../connection/connection.js';

interface ServerConditionsOptions {
  readonly config: MysqlConfig;
  /** The server that is being read, and an open session with it if there is one. */
  readonly current: () => { readonly facts: ServerFacts; readonly sql: MysqlClient | null };
  readonly onMoved: (reason: string) => void;
  /** Skips the look at the start. A reader often closes at once, and a session in mid-statement cannot return to the pool. */
  readonly waitsFirst?: boolean;
}

/** Notices when the server that is being read receives no transactions. */
export class ServerConditions {
  readonly #options: ServerConditionsOptions;
  readonly #closing = new AbortController();
  /** The server that is being read accepts no writes and replicates none. */
  #isReadOnly = false;

  constructor(options: ServerConditionsOptions) {
    this.#options = options;
    void this.#watch();
  }

  get conditions(): Pick<SourceStatus, 'readOnly' | 'hazard'> {
    const { connections, address } = this.#options.config.connection;
    return {
      ...(this.#isReadOnly && { readOnly: true }),
      ...(connections.seemsBalanced && { hazard: balancedAddress(address) }),
    };
  }

  close(): void {
    this.#closing.abort();
  }

  /** Looks at the server that is being read. After a failure, the last findings stand. */
  async #inspect(): Promise<void> {
    const { facts, sql } = this.#options.current();
    if (sql === null) return;
    try {
      this.#isReadOnly = !(await receivesWrites(sql, facts));
    } catch {
      // The session's owner notices a lost connection.
    }
  }

  async #watch(): Promise<void> {
    const { signal } = this.#closing;
    if (this.#options.waitsFirst === true) await pause(ADDRESS_CHECK_INTERVAL, signal);
    while (!signal.aborted) {
      await this.#inspect();
      if (this.#isReadOnly) await this.#followToReplica();
      await pause(ADDRESS_CHECK_INTERVAL, signal);
    }
  }

  /** The address's owner follows only to a primary, but a working replica is better than a server that receives nothing. */
  async #followToReplica(): Promise<void> {
    const { config, current, onMoved } = this.#options;
    const { connections, address } = config.connection;
    const isInUse = (server: string): boolean => server === (current().sql?.session.server ?? server);
    if (connections.reached === undefined || isInUse(connections.reached)) return;
    const replica = await findNewPrimary(() => this.#probe(), isInUse);
    if (replica !== null) onMoved(`${address} now leads to the server ${replica}.`);
  }

  #probe(): Promise<ReachedServer> {
    const { config } = this.#options;
    const { signal } = this.#closing;
    return withSession(createConnector(config.connection, config, signal), async (sql) => ({
      server: sql.session.server,
      isPrimary: await unlessAborted(
        readFacts(sql).then((facts) => receivesWrites(sql, facts)),
        signal,
      ),
    }));
  }
}
