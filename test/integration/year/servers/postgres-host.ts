import { mkdir, rename, rm, writeFile } from 'node:fs/promises';
import { runPostgresTool, startPostgres, upgradePostgres, type PostgresServer } from '@strandline/servers';
import { Cluster, openSession, STOCK, waitUntil } from '@strandline/test-kit';
import { copyChangingFiles, copyFiles, giveToOwnerOf } from './copy-files.js';
import {
  APP,
  DatabaseHost,
  type Address,
  type DumpContents,
  type HostOptions,
  type Place,
} from './database-host.js';

/** The last version that `pg_upgrade` can lead to. */
export const NEWEST_POSTGRES = 18;

/** The folder that has a server's data and its superuser's password. */
const HOME = 'server';

const DUMP_FLAGS: Readonly<Record<DumpContents, readonly string[]>> = {
  application: ['--exclude-schema=strandline'],
  store: ['--schema=strandline'],
  both: [],
};

interface Launch extends Pick<HostOptions, 'version'> {
  readonly port?: number;
  /** Fills the server's folder, which does not exist yet. Without this, `initdb` does. */
  readonly restore?: (home: string) => Promise<void>;
}

export class PostgresHost extends DatabaseHost {
  readonly kind = 'postgres';
  readonly version: number;
  readonly #folder: Cluster;
  readonly #server: PostgresServer;
  #hasEnded = false;

  static async start({ version = 16, port, restore }: Launch): Promise<PostgresHost> {
    const folder = new Cluster();
    try {
      const persistTo = folder.path(HOME);
      await restore?.(persistTo);
      const options = {
        version: String(version),
        persistTo,
        settings: STOCK,
        ...(port !== undefined && { port }),
      };
      const host = new PostgresHost(version, folder, await startPostgres({ ...options, origin: 'local' }));
      if (restore === undefined)
        await host.sql(undefined, `create role ${APP.username} login password '${APP.password}'`);
      return host;
    } catch (error) {
      folder[Symbol.dispose]();
      throw error;
    }
  }

  private constructor(version: number, folder: Cluster, server: PostgresServer) {
    super(server.url);
    this.version = version;
    this.#folder = folder;
    this.#server = server;
  }

  async createDatabase(name: string): Promise<void> {
    await this.sql(undefined, `create database ${name} owner ${APP.username}`);
  }

  dropDatabase(name: string): Promise<void> {
    return this.#server.dropDatabase(name);
  }

  /** The database keeps its slots. */
  async renameDatabase(from: string, to: string): Promise<void> {
    await this.sql(undefined, endSessions(`datname = '${from}'`), `alter database ${from} rename to ${to}`);
  }

  /**
   * Owners and grants are kept on the same server. Another one may lack the roles, so the application gets everything there,
   * except for a SQL store that is brought along after the set-up.
   */
  async restore(database: string, from: Place, contents: DumpContents): Promise<void> {
    const tools = from.host instanceof PostgresHost ? from.host : this;
    const [file, keepsOwners] = [this.#folder.path('dump.sql'), from.host === this || contents === 'store'];
    const flags = [...DUMP_FLAGS[contents], ...(keepsOwners ? [] : ['--no-owner', '--no-privileges'])];
    const dump = await tools.#tool('pg_dump', ...flags, from.host.adminUrl(from.database));
    // Version 16 does not know this setting of a later one's dump.
    await writeFile(
      file,
      (keepsOwners ? '' : `set role ${APP.username};\n`) + dump.replace('SET transaction_timeout = 0;', ''),
    );
    if (contents === 'store') await this.sql(database, 'drop schema if exists strandline cascade');
    await tools.#tool(
      'psql',
      '--no-psqlrc',
      '--set=ON_ERROR_STOP=1',
      `--file=${file}`,
      this.adminUrl(database),
    );
  }

  async changePassword(user: string, password: string): Promise<void> {
    await this.sql(
      undefined,
      `alter role ${user} password '${password}'`,
      endSessions(`usename = '${user}'`),
    );
  }

  async loseLog(database: string): Promise<void> {
    await this.#dropSlots(`database = '${database}'`);
  }

  startAnother(): Promise<DatabaseHost> {
    return PostgresHost.start({ version: this.version });
  }

  /** Unlike a base backup, a snapshot has the slots. */
  startPhysicalCopy(): Promise<DatabaseHost> {
    const restore = async (home: string): Promise<void> => {
      await using session = await openSession(this.adminUrl());
      await session.query("select pg_backup_start('snapshot', fast => true)");
      await copyChangingFiles(this.#folder.path(HOME), home);
      const [backup] = await session.query('select labelfile from pg_backup_stop(wait_for_archive => false)');
      await copyChangingFiles(this.#folder.path(HOME, 'data', 'pg_wal'), `${home}/data`);
      await writeFile(`${home}/data/backup_label`, String(backup?.['labelfile']));
      await rm(`${home}/data/postmaster.pid`);
      await giveToOwnerOf(`${home}/data`, `${home}/data/backup_label`);
    };
    return PostgresHost.start({ version: this.version, restore });
  }

  recreateOnVolume(): Promise<DatabaseHost> {
    return this.#restartAt({});
  }

  async recreateEmpty(): Promise<DatabaseHost> {
    await this[Symbol.asyncDispose]();
    return PostgresHost.start({ version: this.version, port: this.port });
  }

  /** A primary that shuts down sends all its WAL first. The standby has no slots. */
  async failOver(address: Address, meanwhile: () => Promise<void>): Promise<DatabaseHost> {
    const standby = await PostgresHost.start({
      version: this.version,
      restore: (home) => this.#baseBackup(home),
    });
    try {
      const streaming = "select from pg_stat_wal_receiver where status = 'streaming'";
      await waitUntil(
        'the standby follows',
        async () => (await standby.sql(undefined, streaming)).length > 0,
      );
      await meanwhile();
      await this.#server.stop();
      await this[Symbol.asyncDispose]();
      await standby.sql(undefined, 'select pg_promote()');
      if (address === 'proxy') return await standby.proxyAt(this.port);
      return address === 'new' ? standby : await standby.#restartAt({ port: this.port });
    } catch (error) {
      await standby[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Replaces the server by the next major version, at the same address. If `pg_upgrade` refuses a slot, all are dropped. */
  async upgrade(): Promise<DatabaseHost> {
    const version = this.version + 1;
    const from = { version: String(this.version), persistTo: this.#folder.path(HOME) };
    const restore = async (home: string): Promise<void> => {
      const to = { version: String(version), persistTo: home };
      await this.#server.stop();
      await upgradePostgres(from, to).catch(async (error: unknown) => {
        if (!String((error as { stdout?: string }).stdout).includes('invalid_logical_slots')) throw error;
        await rm(home, { recursive: true });
        await this.#server.start();
        await this.#dropSlots('true');
        await this.#server.stop();
        await upgradePostgres(from, to);
      });
      await this[Symbol.asyncDispose]();
    };
    return PostgresHost.start({ version, port: this.port, restore });
  }

  protected async end(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    await this.#server.stop('immediate');
    await this.#server[Symbol.asyncDispose]();
    this.#folder[Symbol.dispose]();
  }

  #tool(program: string, ...args: string[]): Promise<string> {
    return runPostgresTool(String(this.version), program, args);
  }

  async #baseBackup(home: string): Promise<void> {
    await mkdir(home);
    for (const file of ['complete', 'password']) await copyFiles(this.#folder.path(HOME, file), home);
    const flags = ['--checkpoint=fast', '--no-sync', '--no-manifest', '--write-recovery-conf'];
    await this.#tool('pg_basebackup', ...flags, `--pgdata=${home}/data`, `--dbname=${this.adminUrl()}`);
    await giveToOwnerOf(this.#folder.path(HOME, 'data'), `${home}/data`);
  }

  async #restartAt(address: Pick<Launch, 'port'>): Promise<PostgresHost> {
    await this.#server.stop();
    const restore = async (home: string): Promise<void> => {
      await rename(this.#folder.path(HOME), home);
      await this[Symbol.asyncDispose]();
    };
    return PostgresHost.start({ ...address, version: this.version, restore });
  }

  /** A reader may take its slot again between the two statements. */
  async #dropSlots(condition: string): Promise<void> {
    const slots = `from pg_replication_slots where ${condition}`;
    await waitUntil('the slots are dropped', async () => {
      await this.sql(undefined, `select pg_terminate_backend(active_pid, 5000) ${slots} and active`);
      await this.sql(undefined, `select pg_drop_replication_slot(slot_name) ${slots}`).catch(() => undefined);
      return (await this.sql(undefined, `select ${slots}`)).length === 0;
    });
  }
}

function endSessions(condition: string): string {
  return `select pg_terminate_backend(pid, 5000) from pg_stat_activity where ${condition}`;
}
