import {
  startMariadb,
  startMysql,
  startReplica,
  type MysqlReplica,
  type MysqlServer,
} from '@strandline/servers';
import { waitUntil } from '../wait-until.js';
import type { FailoverStage } from './failover-stage.js';
import { runSql } from './sql-session.js';

type Kind = MysqlServer['kind'];

/** Milliseconds after which a primary would stop waiting for its replica. */
const NEVER = '3600000';

const DIALECTS = {
  mysql: {
    start: startMysql,
    settings: {
      'default-time-zone': 'SYSTEM',
      'plugin-load-add': 'semisync_source.so;semisync_replica.so',
      'rpl-semi-sync-replica-enabled': 'ON',
      'rpl-semi-sync-source-timeout': NEVER,
    },
    semiSync: 'rpl_semi_sync_source_enabled',
    isApplied: (status: Record<string, unknown>) =>
      `select gtid_subset('${String(status['Retrieved_Gtid_Set'])}', @@global.gtid_executed) as applied`,
  },
  mariadb: {
    start: startMariadb,
    settings: {
      'default-time-zone': 'SYSTEM',
      'gtid-strict-mode': 'OFF',
      'rpl-semi-sync-slave-enabled': 'ON',
      'rpl-semi-sync-master-timeout': NEVER,
      'rpl-semi-sync-master-wait-point': 'AFTER_SYNC',
    },
    semiSync: 'rpl_semi_sync_master_enabled',
    isApplied: (status: Record<string, unknown>) =>
      `select master_gtid_wait('${String(status['Gtid_IO_Pos'])}', 0) = 0 as applied`,
  },
} as const;

/** A MySQL or MariaDB primary with cascading replicas, one for each failover. */
export class MysqlChain implements AsyncDisposable {
  readonly #servers: MysqlServer[];
  readonly #replicas: MysqlReplica[] = [];
  #primary: MysqlServer;

  private constructor(primary: MysqlServer) {
    this.#primary = primary;
    this.#servers = [primary];
  }

  static async start(kind: Kind, replicas: number): Promise<MysqlChain> {
    const { start, settings } = DIALECTS[kind];
    const chain = new MysqlChain(await start({ origin: 'local', exclusive: true, settings }));
    try {
      while (chain.#replicas.length < replicas) {
        const replica = await startReplica(chain.#replicas.at(-1) ?? chain.primary, {
          origin: 'local',
          settings,
        });
        chain.#servers.push(replica);
        chain.#replicas.push(replica);
      }
      return chain;
    } catch (error) {
      await chain[Symbol.asyncDispose]();
      throw error;
    }
  }

  get primary(): MysqlServer {
    return this.#primary;
  }

  /** The old primary stays up, read-only, with its connections open. */
  async switchOver(stage: Pick<FailoverStage, 'moveTo'>): Promise<void> {
    const replica = await this.#nextReplica();
    await runSql(this.#primary.url, 'set global read_only = on');
    await replica.catchUp();
    await this.#promote(stage, replica);
  }

  /** From now on, a commit on the primary waits until its replica has received it. */
  async enableSemiSync(): Promise<void> {
    await runSql(this.#primary.url, `set global ${DIALECTS[this.#primary.kind].semiSync} = on`);
  }

  /**
   * Kills the primary, and promotes a semi-synchronous replica.
   *
   * @param beforeCrash runs while the replica is semi-synchronous.
   */
  async failOver(
    stage: Pick<FailoverStage, 'moveTo' | 'untilWritten'>,
    beforeCrash?: (replica: MysqlReplica) => Promise<void>,
  ): Promise<void> {
    const replica = await this.#nextReplica();
    const { isApplied } = DIALECTS[replica.kind];
    await this.enableSemiSync();
    await replica.catchUp();
    await stage.untilWritten();
    await beforeCrash?.(replica);
    await this.#primary.kill();
    await waitUntil('the replica has applied its relay log', async () => {
      const [status = {}] = await runSql(replica.url, 'show replica status');
      if ((status['Replica_IO_Running'] ?? status['Slave_IO_Running']) === 'Yes') return false;
      return Number((await runSql(replica.url, isApplied(status)))[0]?.['applied']) === 1;
    });
    await this.#promote(stage, replica);
  }

  /** A failover to a replica that lacks everything that commits during `meanwhile`. */
  async failOverLosing(stage: FailoverStage, meanwhile: () => Promise<void>): Promise<void> {
    const replica = await this.#nextReplica();
    await runSql(replica.url, 'stop replica');
    await meanwhile();
    await this.#primary.kill();
    await this.#promote(stage, replica);
  }

  /** Cuts the pipeline off until events that it has not read are purged. */
  async purgeBinlog(stage: FailoverStage): Promise<void> {
    stage.address.cut();
    await stage.untilWritten();
    const newest = String((await stage.sql('flush binary logs', 'show binary logs')).at(-1)?.['Log_name']);
    await stage.until(
      'the older files are purged',
      async () => (await stage.sql(`purge binary logs to '${newest}'`, 'show binary logs')).length === 1,
    );
    stage.address.mend();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#servers.map((server) => server[Symbol.asyncDispose]()));
  }

  /** Resolves with the next primary once it has caught up. */
  async #nextReplica(): Promise<MysqlReplica> {
    const replica = this.#replicas.shift();
    if (replica === undefined) throw new Error('No replica is left.');
    await replica.catchUp();
    return replica;
  }

  async #promote(stage: Pick<FailoverStage, 'moveTo'>, replica: MysqlReplica): Promise<void> {
    await replica.promote();
    this.#primary = replica;
    stage.moveTo(replica);
  }
}
