import type { Hazard, SourceStatus } from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import { balancedAddress, watchAddress, type MysqlClient, type ReachedServer } from '@strandline/sql';
import { findReordering, readChannels, receivesWrites } from '../catalog/replication.js';
import { readFacts, readWritable, serverName, type ServerFacts } from '../catalog/server.js';
import { readService } from '../catalog/service.js';
import { reorderingHazard } from '../config/advice.js';
import type { MysqlConfig } from '../config/config.js';
import { createConnector } from '../connection/connection.js';

interface PrimaryWatchOptions {
  readonly config: MysqlConfig;
  /** The server that is being read, and an open session with it if there is one. */
  readonly current: () => { readonly facts: ServerFacts; readonly sql: MysqlClient | null };
  readonly onMoved: (reason: string) => void;
}

/** Notices a switchover that leaves the open connections with the former primary, whose binlog then stays silent. */
export class PrimaryWatch {
  readonly #options: PrimaryWatchOptions;
  readonly #closing = new AbortController();
  /** The server that is being read accepts no writes and replicates none. */
  #isReadOnly = false;
  #isBalanced = false;
  #reordering: Hazard | undefined;

  constructor(options: PrimaryWatchOptions) {
    this.#options = options;
    void watchAddress({
      probe: () => this.#probe(),
      isInUse: (server) => server === serverName(options.current().facts),
      onMoved: (server) => {
        options.onMoved(`${options.config.connection.address} now leads to the server ${server}.`);
      },
      onChecked: (isBalanced) => {
        this.#isBalanced = isBalanced;
      },
      signal: this.#closing.signal,
    });
    void this.#inspect();
  }

  get conditions(): Pick<SourceStatus, 'readOnly' | 'hazard'> {
    const hazard = this.#isBalanced
      ? balancedAddress(this.#options.config.connection.address)
      : this.#reordering;
    return { ...(this.#isReadOnly && { readOnly: true }), ...(hazard && { hazard }) };
  }

  close(): void {
    this.#closing.abort();
  }

  /** Looks at the server that is being read. After a failure, the last findings stand. */
  async #inspect(): Promise<void> {
    const { config, current } = this.#options;
    const { facts, sql } = current();
    if (sql === null) return;
    try {
      this.#isReadOnly = !(await receivesWrites(sql, facts));
      const setting = await findReordering(sql, config.outboxes.length === 0);
      if (setting === null || (await readChannels(sql, facts))?.length === 0) this.#reordering = undefined;
      else
        this.#reordering ??= reorderingHazard(
          { ...facts, service: await readService(sql, config.connection.address) },
          setting,
        );
    } catch {
      // The session's owner notices a lost connection.
    }
  }

  async #probe(): Promise<ReachedServer> {
    const { config } = this.#options;
    const { signal } = this.#closing;
    await this.#inspect();
    const sql = await createConnector(config.connection, config, signal).connect();
    try {
      return await unlessAborted(this.#describe(sql), signal);
    } finally {
      await sql.end();
    }
  }

  /** A working replica is better than a server that receives nothing. */
  async #describe(sql: MysqlClient): Promise<ReachedServer> {
    const facts = await readFacts(sql);
    const isPrimary = await (this.#isReadOnly ? receivesWrites(sql, facts) : readWritable(sql));
    return { server: serverName(facts), isPrimary };
  }
}
