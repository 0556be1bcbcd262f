import { startPatroni, type PatroniCluster, type PatroniNode } from '@strandline/servers';
import { waitUntil } from '../wait-until.js';
import type { FailoverStage } from './failover-stage.js';
import { runSql } from './sql-session.js';

/** Milliseconds. Patroni takes one step a second, and a rewind has several. */
const PATRONI_DEADLINE = 90_000;

/**
 * Two nodes under Patroni that take turns as the primary. Replication is synchronous, so a failover loses no commit that
 * was visible. The stage's address follows the leader, as a load balancer's does.
 */
export class PatroniPair implements AsyncDisposable {
  primary: PatroniNode;
  standby: PatroniNode;
  readonly #cluster: PatroniCluster;

  private constructor(cluster: PatroniCluster) {
    this.#cluster = cluster;
    [this.primary, this.standby] = cluster.nodes;
  }

  /** @param config entries of Patroni's dynamic configuration */
  static async start(version: string, config: object): Promise<PatroniPair> {
    const lossless = { synchronous_mode: true, maximum_lag_on_failover: 2 ** 30 };
    return new PatroniPair(await startPatroni({ version, config: { ...lossless, ...config } }));
  }

  /** As `patronictl edit-config` does. */
  async configure(config: object): Promise<void> {
    await this.primary.request('PATCH', '/config', config);
  }

  /** Resolves when the standby is synchronous and has every earlier commit, and its copy of any permanent slot. */
  async untilReady(): Promise<void> {
    const { slots = {} } = JSON.parse(await this.primary.request('GET', '/config')) as { slots?: object };
    const names = `slot_name = any ('{${Object.keys(slots).join()}}')`;
    // Patroni leaves failover slots to Postgres.
    const copied = `select from pg_replication_slots s where ${names} and (to_jsonb(s) ->> 'failover')::bool is not true`;
    await this.#until('the standby is ready', async () => {
      const [originals, copies] = [
        await runSql(this.primary.url, copied),
        await runSql(this.standby.url, copied),
      ];
      await this.standby.request('GET', '/synchronous');
      return copies.length >= originals.length && (await this.#senders("sync_state = 'sync'")).length > 0;
    });
    await runSql(this.primary.url, "select pg_logical_emit_message(true, 'other', '')");
  }

  /** As `patronictl switchover` does. */
  async switchOver(stage: FailoverStage): Promise<void> {
    await this.untilReady();
    const members = { leader: this.primary.name, candidate: this.standby.name };
    await Promise.all([this.primary.request('POST', '/switchover', members), this.#follow(stage)]);
  }

  /** Kills the primary's Patroni and Postgres, and starts them again once the standby has taken over. */
  async failOver(stage: FailoverStage): Promise<void> {
    await this.untilReady();
    await this.#crash(stage);
  }

  /** A failover to a standby that lacks everything that commits during `meanwhile`. */
  async failOverLosing(stage: FailoverStage, meanwhile: () => Promise<void>): Promise<void> {
    await this.untilReady();
    await this.configure({ synchronous_mode: false });
    const [sender] = await this.#until('the standby is asynchronous', async () => {
      const senders = await this.#senders("sync_state = 'async'");
      return senders.length > 0 && senders;
    });
    // The WAL sender dies with its node.
    process.kill(Number(sender), 'SIGSTOP');
    await meanwhile();
    await this.#crash(stage);
    await this.configure({ synchronous_mode: true });
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#cluster[Symbol.asyncDispose]();
  }

  async #crash(stage: FailoverStage): Promise<void> {
    await this.primary.kill();
    await this.#cluster.expireLeader();
    await this.#follow(stage);
    await this.standby.start();
  }

  async #follow(stage: FailoverStage): Promise<void> {
    const { primary, standby } = this;
    await this.#until('the standby is the primary', async () => {
      await standby.request('GET', '/primary');
      return (await runSql(standby.url, 'select where not pg_is_in_recovery()')).length > 0;
    });
    [this.primary, this.standby] = [standby, primary];
    stage.moveTo(standby);
  }

  /** The pids of the primary's WAL senders that stream to the standby in this state. */
  async #senders(condition: string): Promise<number[]> {
    const query = `select pid from pg_stat_replication where application_name = '${this.standby.name}' and state = 'streaming' and ${condition}`;
    return (await runSql(this.primary.url, query)).map(({ pid }) => Number(pid));
  }

  /** A node that restarts refuses requests meanwhile. Adds the logs of both to a failure. */
  async #until<T>(what: string, look: () => Promise<T | false>): Promise<T> {
    let refusal: unknown;
    const tolerant = (): Promise<T | false> =>
      look().catch((error: unknown) => {
        refusal = error;
        return false;
      });
    try {
      return (await waitUntil(what, tolerant, { deadlineMs: PATRONI_DEADLINE, everyMs: 100 })) as T;
    } catch (error) {
      const logs = await Promise.all(
        this.#cluster.nodes.map(async (node) => `${node.name}:\n${await node.logTail()}`),
      );
      throw new Error([String(error), `The last refusal: ${String(refusal)}`, ...logs].join('\n'), {
        cause: error,
      });
    }
  }
}
