import {
  startMariadb,
  startMysql,
  startReplica,
  type MysqlOptions,
  type MysqlReplica,
  type MysqlServer,
} from '@strandline/servers';
import mysql from 'mysql2/promise';
import type { Disk } from './disk.js';
import type { Cluster } from './operation.js';

const DATABASE = 'shop';

/** A MySQL or MariaDB primary and, on request, a replica. */
export class MysqlCluster implements Cluster {
  readonly disk: Disk;
  primary: MysqlServer;
  readonly #first: MysqlServer;
  readonly #options: MysqlOptions;
  #replica: MysqlReplica | undefined;
  #pool: mysql.Pool;

  /** @param gtid MySQL's `gtid_mode` or MariaDB's `gtid_strict_mode`; both are off on a stock server */
  static async start(disk: Disk, kind: MysqlServer['kind'], gtid: boolean): Promise<MysqlCluster> {
    const options: MysqlOptions = {
      origin: 'local',
      settings: { [kind === 'mysql' ? 'gtid-mode' : 'gtid-strict-mode']: gtid ? 'ON' : 'OFF' },
    };
    const primary = await (kind === 'mysql' ? startMysql : startMariadb)(options);
    await primary.createDatabase(DATABASE);
    const cluster = new MysqlCluster(disk, primary, options);
    await cluster.sql(
      'create table outbox (id bigint primary key, aggregate_id varchar(40) not null, type varchar(40) not null, payload json)',
      'create table orders (id int primary key)',
    );
    return cluster;
  }

  private constructor(disk: Disk, primary: MysqlServer, options: MysqlOptions) {
    this.disk = disk;
    this.primary = this.#first = primary;
    this.#options = options;
    this.#pool = mysql.createPool({ uri: this.url, allowPublicKeyRetrieval: true });
  }

  get url(): string {
    return new URL(`/${DATABASE}`, this.primary.url).href;
  }

  get replica(): MysqlReplica {
    if (this.#replica === undefined) throw new Error('No replica was added.');
    return this.#replica;
  }

  async sql(...statements: string[]): Promise<Record<string, unknown>[]> {
    const connection = await this.#pool.getConnection();
    try {
      let rows: mysql.RowDataPacket[] = [];
      for (const statement of statements) [rows] = await connection.query<mysql.RowDataPacket[]>(statement);
      return rows;
    } finally {
      connection.release();
    }
  }

  async addReplica(): Promise<void> {
    this.#replica = await startReplica(this.primary, this.#options);
  }

  /** The primary must be down. */
  async promote(): Promise<void> {
    await this.replica.promote();
    const former = this.#pool;
    this.primary = this.replica;
    this.#pool = mysql.createPool({ uri: this.url, allowPublicKeyRetrieval: true });
    // Ending a connection to a dead server fails.
    await former.end().catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pool.end().catch(() => undefined);
    await this.#replica?.[Symbol.asyncDispose]();
    await this.#first[Symbol.asyncDispose]();
  }
}
