import { runSql, TcpProxy, type DatabaseKind, type Row } from '@strandline/test-kit';

/** The login with which the application migrates and writes. It has no rights outside its own databases. */
export const APP = { username: 'app', password: 'secret' } as const;

/** What differs from team to team. */
export interface HostOptions {
  /** The major version of Postgres: 16 by default, which leaves room for two upgrades. */
  readonly version?: number;
  /** Lets a reader follow a failover by GTID: MySQL's `gtid_mode` and MariaDB's `log_slave_updates` are off by default. */
  readonly gtids?: boolean;
}

/** A database, and the server that has it. */
export interface Place {
  readonly host: DatabaseHost;
  readonly database: string;
}

/** The application's tables, the SQL store, or both. No dump has roles, grants of the server, or slots. */
export type DumpContents = 'application' | 'store' | 'both';

/** Where the clients of a server find its successor: it listens at the `same` address, a `proxy` there leads to it, or it has a `new` one. */
export type Address = 'same' | 'proxy' | 'new';

/**
 * One database server with stock settings, as its administrator sees it. An operation that replaces the server ends this one, and
 * returns its successor. The caller disposes of both.
 */
export abstract class DatabaseHost implements AsyncDisposable {
  abstract readonly kind: DatabaseKind;
  #url: string;
  #proxy: TcpProxy | null = null;

  protected constructor(superuserUrl: string) {
    this.#url = superuserUrl;
  }

  get port(): number {
    return Number(new URL(this.#url).port);
  }

  /** The superuser's URL, by default of no application's database. */
  adminUrl(database?: string): string {
    return Object.assign(new URL(this.#url), database !== undefined && { pathname: database }).href;
  }

  appUrl(database: string): string {
    const url = Object.assign(new URL(this.adminUrl(database)), APP);
    // The upgrade step for a pool without TLS. It matters once a restart has emptied the server's cache of logins.
    if (this.kind === 'mysql') url.searchParams.set('allowPublicKeyRetrieval', 'true');
    return url.href;
  }

  /** Runs each statement as the superuser, in its own transaction, and returns the rows of the last. */
  sql(database: string | undefined, ...statements: string[]): Promise<Row[]> {
    return runSql(this.adminUrl(database), ...statements);
  }

  /** Creates an empty database, in which the application may do everything. */
  abstract createDatabase(name: string): Promise<void>;

  /** Drops the database if it exists, with all that prevents this: its sessions and slots. On MySQL the SQL store stays. */
  abstract dropDatabase(name: string): Promise<void>;

  /** Renames a database that nobody uses. On Postgres it always includes the SQL store. */
  abstract renameDatabase(from: string, to: string, contents: Exclude<DumpContents, 'store'>): Promise<void>;

  /** Dumps a database of any server of this kind, and restores it into one that exists here. A SQL store replaces the present one. */
  abstract restore(database: string, from: Place, contents: DumpContents): Promise<void>;

  /** Changes a login's password, and ends its sessions. */
  abstract changePassword(user: string, password: string): Promise<void>;

  /** Drops the database's slots, or purges the whole server's binlog. */
  abstract loseLog(database: string): Promise<void>;

  /** Starts a new server with this one's version and settings. It has the application's user, and no database. */
  abstract startAnother(): Promise<DatabaseHost>;

  /** Starts a second server from a snapshot of this one's disk, which is taken while it runs. */
  abstract startPhysicalCopy(): Promise<DatabaseHost>;

  /** Replaces the server by a new process at a new address, on the same data. */
  abstract recreateOnVolume(): Promise<DatabaseHost>;

  /** Replaces the server by a new one at the same address, as `docker compose down --volumes` and `up` do. */
  abstract recreateEmpty(): Promise<DatabaseHost>;

  /** Starts a replica from a backup, lets it follow during `meanwhile`, and promotes it once it has every commit. */
  abstract failOver(address: Address, meanwhile: () => Promise<void>): Promise<DatabaseHost>;

  /** Ends the server and deletes its data. Safe to repeat. */
  async [Symbol.asyncDispose](): Promise<void> {
    const proxy = this.#proxy;
    this.#proxy = null;
    await proxy?.[Symbol.asyncDispose]();
    await this.end();
  }

  /** From now on everyone reaches the server through a proxy at this port. */
  protected async proxyAt(port: number): Promise<this> {
    this.#proxy = await TcpProxy.start(this.#url, undefined, port);
    this.#url = this.#proxy.url;
    return this;
  }

  protected abstract end(): Promise<void>;
}
