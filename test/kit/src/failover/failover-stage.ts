import { startRedis, type RedisServer } from '@strandline/servers';
import { Redis } from 'ioredis';
import { TcpProxy } from '../tcp-proxy.js';
import { waitUntil } from '../wait-until.js';
import { appliedVersions, checkEffects, committedVersions, sumOf, type Versions } from './shop-oracle.js';
import { ShopProject, type CommandProcess } from './shop-project.js';
import {
  HELD_KEY,
  PARKED_KEY,
  SHOP,
  ShopWriter,
  adminUrl,
  changeOrder,
  createShop,
  shopUrl,
} from './shop.js';
import { isPostgres, openSession, runSql, type Row, type SqlSession } from './sql-session.js';

/** Milliseconds without progress after which a wait fails. It detects a stall, and is no goal for the recovery time. */
const STALLED = 90_000;

export interface StageOptions {
  /** Runs after `init` and before any other command, to change the config. */
  readonly configure?: (project: ShopProject) => Promise<void> | void;
  /** Runs after the first start and before the first event. Later, the held key keeps the slot from advancing. */
  readonly prepare?: ((stage: FailoverStage) => Promise<void>) | undefined;
}

/**
 * A deployment for recovery tests: the config and role of `strandline init --apply`, a Redis, an owner and a
 * standby process, and an application that keeps writing. One key is parked, one is held, and the handler is an inbox.
 */
export class FailoverStage implements AsyncDisposable {
  /** Of the slot and of the publication. */
  readonly slot = `strandline_${SHOP}__${SHOP}`;
  readonly project = new ShopProject();
  /** It connects to the current primary directly, and so keeps writing while `address` is cut. */
  readonly writer: ShopWriter;
  /** The database address of the pipeline, its inbox and the commands. */
  readonly address: TcpProxy;
  /** The `strandline run` processes. */
  processes: readonly CommandProcess[] = [];
  readonly #redis: RedisServer;
  #serverUrl: string;
  #blocked: readonly string[] = [PARKED_KEY, HELD_KEY];

  private constructor(serverUrl: string, address: TcpProxy, redis: RedisServer) {
    this.writer = new ShopWriter(() => this.#serverUrl);
    this.#serverUrl = serverUrl;
    this.address = address;
    this.#redis = redis;
  }

  /**
   * Resolves when events are being delivered.
   *
   * @param server is used by no other stage. Its URL is the superuser's.
   */
  static async start(server: { readonly url: string }, options: StageOptions = {}): Promise<FailoverStage> {
    const redis = await startRedis({ exclusive: true });
    const stage = new FailoverStage(server.url, await TcpProxy.start(server.url), redis);
    try {
      await stage.#deploy(options);
      return stage;
    } catch (error) {
      await stage[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Runs statements as the superuser, in the shop's database on the current primary. Returns the rows of the last. */
  sql(...statements: string[]): Promise<Row[]> {
    return runSql(adminUrl(this.#serverUrl), ...statements);
  }

  /** New connections reach this server. Open ones stay where they are, as after a change in DNS. */
  moveTo(server: { readonly url: string }): void {
    this.#serverUrl = server.url;
    this.address.redirect(server.url);
  }

  get redisUrl(): string {
    return this.#redis.url;
  }

  async flushRedis(): Promise<void> {
    const client = new Redis(this.#redis.url);
    await client.flushall().finally(() => {
      client.disconnect();
    });
  }

  /** Starts two processes, and resolves when one runs and the other stands by. */
  async startProcesses(): Promise<void> {
    this.processes = [this.project.start('run'), this.project.start('run')];
    await this.until('one process runs and the other stands by', () =>
      this.processes.every(({ stderr }) => /"msg":"(running"|standing by)/.test(stderr)),
    );
  }

  /** Sends SIGTERM to both processes, and returns them once they have exited. */
  stopProcesses(): Promise<CommandProcess[]> {
    const { processes } = this;
    this.processes = [];
    return Promise.all(processes.map((process) => process.stop('SIGTERM')));
  }

  /** Returns both processes once they have exited by themselves. */
  async untilExited(): Promise<readonly CommandProcess[]> {
    const { processes } = this;
    await this.#wait('both processes have exited', () => processes.every(({ code }) => code !== null));
    this.processes = [];
    return processes;
  }

  /** What `strandline status --json` prints, whatever its exit code. */
  async status(): Promise<string> {
    return (await this.project.start('status', '--json').exited).stdout;
  }

  /** Like `waitUntil`, but fails at once if a process exits. */
  until(what: string, check: () => Promise<boolean> | boolean, progress?: () => number): Promise<void> {
    const checkAll = (): Promise<boolean> | boolean => {
      if (this.processes.some(({ code }) => code !== null))
        throw new Error(`A process exited before ${what}.`);
      return check();
    };
    return this.#wait(what, checkAll, progress);
  }

  /** Resolves when the writer has committed more events, by default enough to reach every key. */
  async untilWritten(events = 15): Promise<void> {
    this.writer.hurry();
    await using session = await this.#session();
    const goal = sumOf(await committedVersions(session)) + events;
    await this.until(
      'the application has written',
      async () => sumOf(await committedVersions(session)) >= goal,
    );
  }

  /** Resolves when every event that has committed by now has its effect, unless its key is parked or held. */
  async untilDelivered(): Promise<void> {
    await using session = await this.#session();
    const due = [...(await committedVersions(session))].filter(([key]) => !this.#blocked.includes(key));
    let applied: Versions = new Map();
    const isDelivered = async (): Promise<boolean> => {
      applied = await appliedVersions(session);
      return due.every(([key, version]) => (applied.get(key) ?? 0) >= version);
    };
    // Only effects that are due count as progress, so that other keys cannot hide a stalled one.
    const progress = (): number =>
      due.reduce((sum, [key, version]) => sum + Math.min(version, applied.get(key) ?? 0), 0);
    await this.until('the committed events are delivered', isDelivered, progress);
  }

  /**
   * Throws unless new events are delivered, no event is lost, repeated or reordered, the parked and the held key have not
   * run, `strandline verify` exits with 0, and no process has exited.
   */
  async check(): Promise<void> {
    const isWriting = this.writer.running;
    if (isWriting) await this.untilWritten();
    await this.untilDelivered();
    await using session = await this.#session();
    await checkEffects(session, this.#blocked);
    // verify reads the log from the held key's first event. On a busy machine that would grow with each check.
    await this.writer.stop();
    await this.project.succeed('verify');
    if (isWriting) this.writer.start();
    await this.untilWritten(isWriting ? 3 : 0);
  }

  /** Stops the writer, retries the parked key and releases the held one. Then checks that every event has exactly one effect. */
  async finish(): Promise<void> {
    await this.writer.stop();
    await using session = await this.#session();
    await checkEffects(session, this.#blocked);
    this.#blocked = [];
    await Promise.all([
      this.project.succeed('dead-letters', 'retry', '--key', PARKED_KEY, '--yes'),
      this.project.succeed('keys', 'release', HELD_KEY),
    ]);
    await this.check();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.writer.stop(), this.project[Symbol.asyncDispose]()]);
    await Promise.all([this.address[Symbol.asyncDispose](), this.#redis[Symbol.asyncDispose]()]);
  }

  /** Adds the processes' logs to a failure. */
  async #wait(
    what: string,
    check: () => Promise<boolean> | boolean,
    progress = (): number => 0,
  ): Promise<void> {
    try {
      await waitUntil(what, check, { deadlineMs: STALLED, everyMs: 50, progress });
    } catch (error) {
      const logs = this.processes.map(({ stderr }, n) => `Process ${String(n)}:\n${stderr.slice(-6_000)}`);
      throw new Error([String(error), ...logs].join('\n'), { cause: error });
    }
  }

  #session(): Promise<SqlSession> {
    return openSession(shopUrl(this.#serverUrl));
  }

  async #deploy({ configure, prepare }: StageOptions): Promise<void> {
    await createShop(this.#serverUrl);
    await this.project.init(this.address.url, this.#redis.url);
    await configure?.(this.project);
    await this.project.succeed('keys', 'hold', HELD_KEY);
    await this.startProcesses();
    await prepare?.(this);
    await using session = await this.#session();
    await changeOrder(session, PARKED_KEY);
    const store = isPostgres(this.#serverUrl) ? 'strandline' : `strandline_${SHOP}`;
    const parkedKeys = `select 1 from ${store}.strandline_parked_keys`;
    await this.until('the key is parked', async () => (await this.sql(parkedKeys)).length > 0);
    this.project.fixHandler();
    this.writer.start();
    await this.untilWritten();
    await this.untilDelivered();
  }
}
