import { withDeadline } from '@strandline/core/timing';
import {
  backquoteName,
  errnoOf,
  lockSeconds,
  MYSQL_INSTANCE,
  MYSQL_START_TIME,
  type MysqlClient,
  mysqlErrorKind,
  type MysqlEndpoint,
} from '@strandline/sql';
import type { ConnectionOptions } from 'mysql2';
import type { Dialect, Link, Row } from './dialect.js';
import { unavailable } from './errors.js';
import { insertInto, marks } from './insert.js';
import { MysqlStatements } from './mysql-statements.js';
import type { Timeouts } from './options.js';

const TEXT = 'longtext character set utf8mb4 collate utf8mb4_bin';

/** A restart counts as another server unless every commit is flushed, to both logs. */
const NAME_SERVER = `set @strandline_server = concat(@@server_id,
  if(@@innodb_flush_log_at_trx_commit = 1 and (@@sync_binlog = 1 or not @@log_bin), '',
    concat_ws(' ', '', (${MYSQL_START_TIME}))))`;

export class Mysql implements Dialect {
  readonly name: string;
  readonly begin = 'start transaction read write';
  readonly server = 'coalesce(@strandline_server, @@server_id)';
  /** Percona XtraDB Cluster has no global `wsrep_on`. */
  readonly selectInstance = `select ${MYSQL_INSTANCE} as instance from dual where not exists (
    select 1 from /*!50700 performance_schema.global_variables */ /*M! information_schema.global_variables */
    where (variable_name, variable_value) in (('wsrep_on', 'ON'), ('group_replication_single_primary_mode', 'OFF'))
      /*!50700 or variable_name = 'wsrep_provider' and variable_value not in ('none', '') */)`;
  /** Newer versions of MariaDB report `read_only` as a name instead of a number. An Aurora reader has only the second set. */
  readonly isPrimary = "(concat(@@read_only) in ('0', 'OFF') and not @@innodb_read_only)";
  /** ProxySQL and RDS Proxy stop sharing a connection that has a lock. */
  mayBePooled = false;
  readonly kind = 'mysql';
  readonly textType = TEXT;
  readonly quoteName = backquoteName;
  readonly errorKind = mysqlErrorKind;
  readonly #endpoint: MysqlEndpoint;
  readonly #config: ConnectionOptions & { readonly connectTimeout: number };
  readonly #session: string;

  constructor(endpoint: MysqlEndpoint, { connectTimeout, statementTimeout }: Timeouts) {
    this.#endpoint = endpoint;
    this.#config = {
      connectTimeout,
      supportBigNumbers: true,
      bigNumberStrings: true,
      enableKeepAlive: true,
      multipleStatements: false,
    };
    this.name = `mysql://${endpoint.address}/${endpoint.settings.options.database ?? ''}`;
    const seconds = Math.ceil(statementTimeout / 1_000);
    const lockWait = lockSeconds(statementTimeout);
    // The timeouts release the locks of a client that has vanished. The sql_mode must allow backslash escapes, which
    // the driver uses. From 200 values on, a list is planned by statistics unless the dive limit is 0. After a burst those are
    // stale, and the table is scanned.
    this.#session = `sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', eq_range_index_dive_limit = 0,
      lock_wait_timeout = ${lockWait}, innodb_lock_wait_timeout = ${lockWait}, wait_timeout = ${String(3 * seconds)},
      net_write_timeout = ${String(3 * seconds)}`;
  }

  async link(signal: AbortSignal): Promise<Link> {
    const timeout = this.#config.connectTimeout;
    let maxPacket = Infinity;
    const setUp = async (client: MysqlClient): Promise<void> => {
      await client.loggedIn();
      await client.run(NAME_SERVER).catch((error: unknown) => {
        // A server that is only compatible with MySQL may refuse it.
        if (errnoOf(error) === 0) throw error;
      });
      const [row] = (await client.query({ sql: 'select @@max_allowed_packet as longest' })) as Row[];
      maxPacket = Number(row?.['longest']);
    };
    const client = await this.#endpoint.open({
      options: this.#config,
      queryTimeout: Infinity,
      signal,
      variables: [this.#session],
      prepare: (opened) =>
        withDeadline(timeout, setUp(opened), () =>
          unavailable(this.name, `no response within ${String(timeout)} ms`),
        ),
    });
    const statements = new MysqlStatements(client, maxPacket);
    return {
      session: client.session,
      maxValueBytes: maxPacket,
      run: (text, values) => statements.run(text, values),
    };
  }

  insertNew(table: string, columns: readonly string[], rows: number): string {
    const [first = ''] = columns;
    // `insert ignore` would also truncate values that are too long.
    return `${insertInto(table, columns, rows)} on duplicate key update ${first} = ${first}`;
  }

  copyNothing(table: string): string {
    return `insert into ${table} select * from ${table} where 1 = 0`;
  }

  keyHashIn(count: number): string {
    return `key_hash in (${marks(count)})`;
  }

  /** The collation ignores trailing spaces. */
  equals(column: string): string {
    return `cast(${column} as binary) = cast(? as binary)`;
  }

  checkDatabase(): Promise<null> {
    return Promise.resolve(null);
  }
}
