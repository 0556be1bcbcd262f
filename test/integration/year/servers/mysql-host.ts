import { startMysqlServer, type MysqlServer } from '@strandline/servers';
import { stockSettings } from '@strandline/test-kit';
import { APP, DatabaseHost, type HostOptions } from './database-host.js';

export class MysqlHost extends DatabaseHost {
  readonly kind: MysqlServer['kind'];
  readonly #server: MysqlServer;

  static async start(kind: MysqlServer['kind'], _options: HostOptions): Promise<MysqlHost> {
    const settings = { ...stockSettings[kind], 'server-id': '1', ...(kind === 'mariadb' && { ssl: 'OFF' }) };
    const host = new MysqlHost(await startMysqlServer(kind, { origin: 'local', settings }));
    await host.sql(undefined, `create user ${APP.username} identified by '${APP.password}'`);
    return host;
  }

  private constructor(server: MysqlServer) {
    super(server.url);
    this.kind = server.kind;
    this.#server = server;
  }

  async createDatabase(name: string): Promise<void> {
    await this.sql(undefined, `create database ${name}`, `grant all on ${name}.* to ${APP.username}`);
  }

  dropDatabase(name: string): Promise<void> {
    return this.#server.dropDatabase(name);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server[Symbol.asyncDispose]();
  }
}
