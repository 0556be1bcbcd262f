import { runSql, type DatabaseKind, type Row } from '@strandline/test-kit';

/** The login with which the application migrates and writes. It has no rights outside its own databases. */
export const APP = { username: 'app', password: 'secret' } as const;

/** What differs from team to team. */
export interface HostOptions {
  /** The major version of Postgres: 16 by default, which leaves room for two upgrades. */
  readonly version?: number;
  /** Turns on MySQL's `gtid_mode`, which is off by default. */
  readonly gtids?: boolean;
  /** The address of a server that has gone. A free port by default. */
  readonly port?: number;
}

/** One running database server with stock settings, as its administrator sees it. */
export abstract class DatabaseHost implements AsyncDisposable {
  abstract readonly kind: DatabaseKind;
  readonly #url: string;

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
    return Object.assign(new URL(this.adminUrl(database)), APP).href;
  }

  /** Runs each statement as the superuser, in its own transaction, and returns the rows of the last. */
  sql(database: string | undefined, ...statements: string[]): Promise<Row[]> {
    return runSql(this.adminUrl(database), ...statements);
  }

  /** Creates an empty database, in which the application may do everything. */
  abstract createDatabase(name: string): Promise<void>;

  /** Drops the database if it exists, with all that prevents this: its sessions and slots. On MySQL the SQL store stays. */
  abstract dropDatabase(name: string): Promise<void>;

  /** Ends the server and deletes its data. */
  abstract [Symbol.asyncDispose](): Promise<void>;
}
