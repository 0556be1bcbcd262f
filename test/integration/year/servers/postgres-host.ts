import type { PostgresServer } from '@strandline/servers';
import { Cluster } from '@strandline/test-kit';
import { APP, DatabaseHost, type HostOptions } from './database-host.js';

export class PostgresHost extends DatabaseHost {
  readonly kind = 'postgres';
  readonly #folder: Cluster;
  readonly #server: PostgresServer;

  static async start({ version = 16 }: HostOptions): Promise<PostgresHost> {
    const folder = new Cluster(String(version));
    const host = new PostgresHost(folder, await folder.start('server'));
    await host.sql(undefined, `create role ${APP.username} login password '${APP.password}'`);
    return host;
  }

  private constructor(folder: Cluster, server: PostgresServer) {
    super(server.url);
    this.#folder = folder;
    this.#server = server;
  }

  async createDatabase(name: string): Promise<void> {
    await this.sql(undefined, `create database ${name} owner ${APP.username}`);
  }

  dropDatabase(name: string): Promise<void> {
    return this.#server.dropDatabase(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.kill();
    await this.#server[Symbol.asyncDispose]();
    this.#folder[Symbol.dispose]();
  }
}
