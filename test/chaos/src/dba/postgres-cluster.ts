import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { startPostgres, type PostgresServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import { copy, type Disk } from './disk.js';
import type { Cluster } from './operation.js';

/** A Postgres primary and, on request, a streaming standby. */
export class PostgresCluster implements Cluster {
  readonly disk: Disk;
  primary: PostgresServer;
  readonly #servers: PostgresServer[];
  #pool: pg.Pool;

  static async start(disk: Disk): Promise<PostgresCluster> {
    const cluster = new PostgresCluster(
      disk,
      await startPostgres({ origin: 'local', persistTo: disk.file('primary') }),
    );
    await cluster.sql(
      'create table outbox (id bigint primary key, aggregate_id text not null, type varchar(40) not null, payload jsonb)',
      'create table orders (id int primary key)',
    );
    return cluster;
  }

  private constructor(disk: Disk, primary: PostgresServer) {
    this.disk = disk;
    this.primary = primary;
    this.#servers = [primary];
    this.#pool = poolOf(primary);
  }

  get url(): string {
    return this.primary.url;
  }

  get standby(): PostgresServer {
    const [, standby] = this.#servers;
    if (standby === undefined) throw new Error('No standby was added.');
    return standby;
  }

  async sql(...statements: string[]): Promise<Record<string, unknown>[]> {
    const client = await this.#pool.connect();
    try {
      let rows: Record<string, unknown>[] = [];
      for (const statement of statements) ({ rows } = await client.query<Record<string, unknown>>(statement));
      client.release();
      return rows;
    } catch (error) {
      client.release(true);
      throw error;
    }
  }

  async addStandby({ syncSlots }: { syncSlots: boolean }): Promise<void> {
    const home = this.disk.file('standby');
    await this.sql("select pg_create_physical_replication_slot('standby', true)");
    await this.primary.stop();
    await copy(this.disk.file('primary'), home);
    await this.primary.start();
    // pg_basebackup omits slots too.
    for (const slot of readdirSync(`${home}/data/pg_replslot`))
      rmSync(`${home}/data/pg_replslot/${slot}`, { recursive: true });
    writeFileSync(`${home}/data/standby.signal`, '');
    const settings = {
      primary_conninfo: this.url,
      primary_slot_name: 'standby',
      hot_standby_feedback: 'on',
      sync_replication_slots: String(syncSlots),
    };
    this.#servers.push(await startPostgres({ origin: 'local', persistTo: home, settings }));
    if (syncSlots) await this.#slotIsSynchronized();
  }

  /** The primary must be down. */
  async promote(): Promise<void> {
    const former = this.#pool;
    this.primary = this.standby;
    this.#pool = poolOf(this.primary);
    await this.sql('select pg_promote()');
    await former.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#pool.end();
    for (const server of this.#servers) await server[Symbol.asyncDispose]();
  }

  async #slotIsSynchronized(): Promise<void> {
    const standby = poolOf(this.standby);
    const isSynchronized = async (): Promise<boolean> => {
      // The copy becomes permanent once the primary's slot has advanced, which it does at these records.
      await this.sql('select pg_log_standby_snapshot()');
      return (
        (await standby.query('select from pg_replication_slots where synced and not temporary')).rows.length >
        0
      );
    };
    try {
      await waitUntil("the standby has the pipeline's slot", isSynchronized, {
        deadlineMs: 120_000,
        everyMs: 200,
      });
    } finally {
      await standby.end();
    }
  }
}

function poolOf({ url }: PostgresServer): pg.Pool {
  // A stopped server also fails the query that needs it.
  const ignore = (): void => undefined;
  return new pg.Pool({ connectionString: url })
    .on('error', ignore)
    .on('connect', (client) => client.on('error', ignore));
}
