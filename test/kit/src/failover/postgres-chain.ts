import type { PostgresServer } from '@strandline/servers';
import { waitUntil } from '../wait-until.js';
import type { FailoverStage } from './failover-stage.js';
import { Cluster } from './postgres-cluster.js';
import { runSql } from './sql-session.js';

/**
 * A primary with cascading standbys, one for each failover. The first standby is synchronous, so a failover loses no
 * commit that was visible.
 */
export class PostgresChain implements AsyncDisposable {
  readonly #cluster: Cluster;
  readonly #servers: PostgresServer[] = [];
  #primary = 0;

  private constructor(version: string) {
    this.#cluster = new Cluster(version);
  }

  static async start(version: string, standbys: number): Promise<PostgresChain> {
    const chain = new PostgresChain(version);
    try {
      await chain.#build(standbys);
      return chain;
    } catch (error) {
      await chain[Symbol.asyncDispose]();
      throw error;
    }
  }

  get primary(): PostgresServer {
    return this.#server(this.#primary);
  }

  /** The next primary. */
  get standby(): PostgresServer {
    return this.#server(this.#primary + 1);
  }

  /** Crashes the primary, and promotes the standby. */
  async failOver(stage: Pick<FailoverStage, 'moveTo'>): Promise<void> {
    await this.#waitForStandby();
    await this.primary.stop('immediate');
    await this.#promote(stage);
  }

  /** A failover to a standby that lacks everything that commits during `meanwhile`. */
  async failOverLosing(stage: FailoverStage, meanwhile: () => Promise<void>): Promise<void> {
    await this.#waitForStandby();
    await configure(this.primary, "synchronous_standby_names = ''");
    await this.standby.stop();
    await meanwhile();
    await this.primary.stop('immediate');
    await this.standby.start();
    await this.#promote(stage);
  }

  /** Resolves when the standby has a copy of the slot that survives its promotion. */
  async untilSlotIsSynchronized(stage: FailoverStage): Promise<void> {
    await stage.until('the standby has the slot', async () => {
      // The copy stays temporary until the slot passes such a record, which the server logs only every 15 s.
      await runSql(this.primary.url, 'select pg_current_xact_id()', 'select pg_log_standby_snapshot()');
      const query = 'select from pg_replication_slots where synced and not temporary';
      return (await runSql(this.standby.url, query)).length > 0;
    });
  }

  /** Cuts the pipeline off until its slot has exceeded `max_slot_wal_keep_size`. */
  async invalidateSlot(stage: FailoverStage): Promise<void> {
    stage.address.cut();
    await configure(this.primary, "max_slot_wal_keep_size = '1MB'");
    await stage.until('the slot is invalidated', async () => {
      await stage.sql('select pg_switch_wal()');
      // The synchronous standby has these commits, so the checkpoint removes no segment that it needs.
      await stage.untilWritten();
      const lost = await stage.sql(
        'checkpoint',
        "select from pg_replication_slots where wal_status = 'lost'",
      );
      return lost.length > 0;
    });
    await configure(this.primary, 'max_slot_wal_keep_size = -1');
    stage.address.mend();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.stop('immediate')));
    await Promise.all(this.#servers.map((server) => server[Symbol.asyncDispose]()));
    this.#cluster[Symbol.dispose]();
  }

  #server(index: number): PostgresServer {
    const server = this.#servers[index];
    if (server === undefined) throw new Error('No standby is left.');
    return server;
  }

  async #build(standbys: number): Promise<void> {
    const start = async (settings: Record<string, string>): Promise<void> => {
      this.#servers.push(await this.#cluster.start(String(this.#servers.length), settings));
    };
    await start({});
    await this.primary.stop();
    for (let index = 1; index <= standbys; index += 1) this.#cluster.copyAsStandby('0', String(index));
    await this.primary.start();
    for (let index = 1; index <= standbys; index += 1)
      await start({
        primary_conninfo: `${this.#server(index - 1).url}?application_name=standby`,
        wal_keep_size: '1GB',
        wal_retrieve_retry_interval: '100ms',
      });
    await this.#waitForStandby();
  }

  /** Makes the standby synchronous, and resolves when it has every earlier commit. */
  async #waitForStandby(): Promise<void> {
    const { url } = this.primary;
    await configure(this.primary, "synchronous_standby_names = 'standby'");
    await waitUntil(
      'the standby is synchronous',
      async () => (await runSql(url, "select from pg_stat_replication where sync_state = 'sync'")).length > 0,
    );
    await runSql(url, "select pg_logical_emit_message(true, 'other', '')");
  }

  async #promote(stage: Pick<FailoverStage, 'moveTo'>): Promise<void> {
    await runSql(this.standby.url, 'select pg_promote()');
    this.#primary += 1;
    stage.moveTo(this.primary);
  }
}

async function configure(server: PostgresServer, setting: string): Promise<void> {
  await runSql(server.url, `alter system set ${setting}`, 'select pg_reload_conf()');
}
