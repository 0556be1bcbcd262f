import { unlessAborted } from '@strandline/core/timing';
import { endClient, watchAddress, type PostgresEndpoint, type ReachedServer } from '@strandline/sql-kit';
import type pg from 'pg';
import { SERVER_START } from '../catalog/server.js';

const SERVER = `select ${SERVER_START} as server, not pg_is_in_recovery() as "isPrimary"`;

/**
 * Whether the server or the database is read-only by default, for every role. A setting of the pipeline's own role says
 * nothing about the application. A session does not see a later ALTER DATABASE in its own settings.
 */
const READ_ONLY = `select coalesce(
    (select bool_and(split_part(setting, '=', 2)::boolean) filter (where setrole = 0 or not split_part(setting, '=', 2)::boolean)
       from pg_db_role_setting, unnest(setconfig) as setting
      where setdatabase in (0, (select oid from pg_database where datname = current_database()))
        and setting like 'default\\_transaction\\_read\\_only=%'),
    (select setting::boolean and source in ('configuration file', 'command line')
       from pg_settings where name = 'default_transaction_read_only')) as "isReadOnly"`;

export interface PrimaryWatchOptions {
  readonly config: { readonly connection: PostgresEndpoint; readonly connectTimeout: number };
  /** A session with the server that is being read, and that server's `SERVER_START`. */
  readonly sql: pg.Client;
  readonly startedAt: string;
  readonly onMoved: (reason: string) => void;
  readonly signal: AbortSignal;
}

/** Notices a switchover that leaves the open connections with the former primary, whose log then stays silent. */
export class PrimaryWatch {
  readonly #options: PrimaryWatchOptions;
  #isReadOnly = false;
  #isAsking = false;

  constructor(options: PrimaryWatchOptions) {
    const { config, startedAt, onMoved, signal } = options;
    this.#options = options;
    void watchAddress({
      probe: () => this.#probe(),
      isInUse: (server) => server === startedAt,
      onMoved: () => {
        onMoved(`${config.connection.address} now leads to another primary`);
      },
      signal,
    });
  }

  /** The server that is being read is fenced with `default_transaction_read_only`. */
  get isReadOnly(): boolean {
    return this.#isReadOnly;
  }

  async #probe(): Promise<ReachedServer> {
    const { config, signal } = this.#options;
    // Not awaited: the start snapshot may occupy that session for long.
    void this.#checkReadOnly();
    const { client } = await config.connection.connect(
      {
        application_name: 'strandline address check',
        connectionTimeoutMillis: config.connectTimeout,
        query_timeout: config.connectTimeout,
      },
      signal,
    );
    try {
      const { rows } = await unlessAborted(client.query<ReachedServer>(SERVER), signal);
      return rows[0] ?? { server: '', isPrimary: false };
    } finally {
      await endClient(client);
    }
  }

  async #checkReadOnly(): Promise<void> {
    if (this.#isAsking) return;
    this.#isAsking = true;
    // The end of the session is reported by its other users.
    const result = await this.#options.sql.query<{ isReadOnly: boolean }>(READ_ONLY).catch(() => null);
    this.#isReadOnly = result?.rows[0]?.isReadOnly ?? this.#isReadOnly;
    this.#isAsking = false;
  }
}
