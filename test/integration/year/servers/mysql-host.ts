import { rm } from 'node:fs/promises';
import {
  endSession,
  sessionsOf,
  startMysqlServer,
  withConnection,
  type MysqlOptions,
  type MysqlServer,
  type Session,
} from '@strandline/servers';
import { stockSettings, waitUntil } from '@strandline/test-kit';
import { loadDump, takeDump } from '../../shared/mysql-dump.js';
import { copyFiles } from './copy-files.js';
import {
  APP,
  DatabaseHost,
  type Address,
  type DumpContents,
  type HostOptions,
  type Place,
} from './database-host.js';
import { follow, promote } from './mysql-replication.js';

type Kind = MysqlServer['kind'];
type Settings = Readonly<Record<string, string>>;

const GTIDS: Readonly<Record<Kind, Settings>> = {
  mysql: { 'gtid-mode': 'ON', 'enforce-gtid-consistency': 'ON' },
  mariadb: { 'log-slave-updates': 'ON' },
};

/** Every server has the id 1 until someone changes it. */
const FIRST_ID = { 'server-id': '1' };

const storeOf = (database: string): string => `strandline_${database}`;

export class MysqlHost extends DatabaseHost {
  readonly kind: Kind;
  readonly #server: MysqlServer;
  readonly #settings: Settings;

  static start(kind: Kind, { gtids = false }: HostOptions): Promise<MysqlHost> {
    // With TLS, MariaDB spends seconds of each start on a key.
    const tls = kind === 'mariadb' && { ssl: 'OFF' };
    return MysqlHost.#startEmpty(kind, { ...stockSettings[kind], ...tls, ...(gtids && GTIDS[kind]) });
  }

  static async #startEmpty(kind: Kind, inherited: Settings, options: MysqlOptions = {}): Promise<MysqlHost> {
    const settings = { ...inherited, ...FIRST_ID };
    const host = new MysqlHost(
      await startMysqlServer(kind, { ...options, origin: 'local', settings }),
      settings,
    );
    await host.sql(undefined, `create user ${APP.username} identified by '${APP.password}'`);
    return host;
  }

  private constructor(server: MysqlServer, settings: Settings) {
    super(server.url);
    this.kind = server.kind;
    this.#server = server;
    this.#settings = settings;
  }

  async createDatabase(name: string): Promise<void> {
    await this.sql(undefined, `create database ${name}`, `grant all on ${name}.* to ${APP.username}`);
  }

  async dropDatabase(name: string): Promise<void> {
    await this.#endSessions(({ database }) => database === name);
    await this.sql(undefined, `drop database if exists ${name}`);
  }

  /** MySQL cannot rename a database, so its tables move to a new one. Grants keep the former names. */
  async renameDatabase(from: string, to: string, contents: DumpContents): Promise<void> {
    await this.createDatabase(to);
    await this.#moveTables(from, to);
    if (contents === 'application') return;
    await this.#replaceByEmpty(storeOf(to));
    await this.#moveTables(storeOf(from), storeOf(to));
  }

  async restore(database: string, from: Place, contents: DumpContents): Promise<void> {
    const copy = async (source: string, target: string): Promise<void> => {
      await loadDump(this.adminUrl(target), await takeDump(this.kind, from.host.adminUrl(), source));
    };
    if (contents !== 'store') await copy(from.database, database);
    if (contents === 'application') return;
    await this.#replaceByEmpty(storeOf(database));
    await copy(storeOf(from.database), storeOf(database));
  }

  async changePassword(user: string, password: string): Promise<void> {
    await this.sql(undefined, `alter user ${user} identified by '${password}'`);
    await this.#endSessions((session) => session.user === user);
  }

  /** A file stays while a reader is in it, or until MariaDB has made a checkpoint after it. */
  async loseLog(): Promise<void> {
    const current = (await this.sql(undefined, 'flush binary logs', 'show binary logs')).at(-1)?.['Log_name'];
    await waitUntil('the binlog is purged', async () => {
      const [first] = await this.sql(
        undefined,
        `purge binary logs to '${String(current)}'`,
        'show binary logs',
      );
      return first?.['Log_name'] === current;
    });
  }

  startAnother(): Promise<DatabaseHost> {
    return MysqlHost.#startEmpty(this.kind, this.#settings);
  }

  startPhysicalCopy(): Promise<DatabaseHost> {
    return this.#startFrom((data) => this.#snapshot(data));
  }

  recreateOnVolume(): Promise<DatabaseHost> {
    return this.#restartAt({});
  }

  async recreateEmpty(): Promise<DatabaseHost> {
    await this[Symbol.asyncDispose]();
    return MysqlHost.#startEmpty(this.kind, this.#settings, { port: this.port, password: this.#password });
  }

  /** Starts a replica from a backup. */
  async startReplica(): Promise<MysqlHost> {
    const restore = async (data: string): Promise<void> => {
      await this.#snapshot(data);
      await rm(`${data}/auto.cnf`, { force: true }); // MySQL's server_uuid
    };
    const id = { 'server-id': String(Number(this.#settings['server-id']) + 1) };
    const replica = await this.#startFrom(restore, { settings: id });
    try {
      await follow(replica.#server, this.#server);
      return replica;
    } catch (error) {
      await replica[Symbol.asyncDispose]();
      throw error;
    }
  }

  async failOver(address: Address, meanwhile: () => Promise<void>): Promise<DatabaseHost> {
    const replica = await this.startReplica();
    try {
      await meanwhile();
      await promote(replica.#server, this.#server);
      await this[Symbol.asyncDispose]();
      if (address === 'proxy') return await replica.proxyAt(this.port);
      return address === 'new' ? replica : await replica.#restartAt({ port: this.port });
    } catch (error) {
      await replica[Symbol.asyncDispose]();
      throw error;
    }
  }

  protected async end(): Promise<void> {
    await this.#server[Symbol.asyncDispose]();
  }

  get #password(): string {
    return new URL(this.#server.url).password;
  }

  get #files(): string {
    return `${String(this.#server.dataDirectory)}/.`;
  }

  /** The files of a suspended process are those of one moment. The copy recovers from them as from a crash. */
  async #snapshot(data: string): Promise<void> {
    await this.#server.pause();
    try {
      await copyFiles(this.#files, data);
    } finally {
      await this.#server.resume();
    }
    await rm(`${data}/server.sock.lock`, { force: true }); // It names the process, which runs on this machine too.
  }

  async #startFrom(restore: (data: string) => Promise<void>, options: MysqlOptions = {}): Promise<MysqlHost> {
    const settings = { ...this.#settings, ...options.settings };
    const own = { origin: 'local', password: this.#password, restore, settings } as const;
    return new MysqlHost(await startMysqlServer(this.kind, { ...options, ...own }), settings);
  }

  async #restartAt(address: Pick<MysqlOptions, 'port'>): Promise<MysqlHost> {
    await this.#server.stop();
    return this.#startFrom(async (data) => {
      await copyFiles(this.#files, data);
      await this[Symbol.asyncDispose]();
    }, address);
  }

  #endSessions(isMeant: (session: Session) => boolean): Promise<void> {
    return withConnection(this.adminUrl(), async (connection) => {
      for (const { id } of (await sessionsOf(connection)).filter(isMeant)) await endSession(connection, id);
    });
  }

  async #replaceByEmpty(database: string): Promise<void> {
    await this.sql(undefined, `drop database if exists ${database}`, `create database ${database}`);
  }

  async #moveTables(from: string, to: string): Promise<void> {
    const tables = (await this.sql(from, 'show tables')).map((row) => String(Object.values(row)[0]));
    const moves = tables.map((table) => `${from}.${table} to ${to}.${table}`);
    if (moves.length > 0) await this.sql(undefined, `rename table ${moves.join(', ')}`);
    await this.dropDatabase(from);
  }
}
