import { startReplica, withConnection, type MysqlReplica, type MysqlServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2/promise';
import { purgeAll } from './mysql-database.js';
import { InitProject } from './mysql-init-project.js';

/** As MariaDB's manual sets a Galera cluster up. */
export const sharedGtids = (node: number): Record<string, string> => ({
  'server-id': '1',
  'wsrep-gtid-mode': 'ON',
  'wsrep-gtid-domain-id': '100',
  'gtid-domain-id': String(node),
});

/** A project on a primary with a new replica, which ends with it. */
export class Topology implements AsyncDisposable {
  private constructor(
    readonly primary: MysqlServer,
    readonly replica: MysqlReplica,
    readonly app: InitProject,
  ) {}

  /** @param primary has its whole log, which the replica reads from the beginning */
  static async start(primary: MysqlServer): Promise<Topology> {
    const replica = await startReplica(primary, { origin: 'local' });
    const app = await InitProject.create(primary);
    await app.sql('create table notes (id serial)');
    return new Topology(primary, replica, app);
  }

  /** Commits transactions that are no events, on the current primary. */
  async note(count = 1): Promise<void> {
    await this.app.sql(...Array.from({ length: count }, () => 'insert into notes values ()'));
  }

  /** The replica gets everything up to now, and nothing later. */
  async cut(): Promise<void> {
    await this.replica.catchUp();
    await this.app.sqlOn(this.replica, 'stop replica io_thread');
  }

  async failOver(): Promise<void> {
    await this.replica.promote();
    this.app.server = this.app.primary = this.replica;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.app[Symbol.asyncDispose]();
    await this.replica[Symbol.asyncDispose]();
  }
}

/** The server keeps a dump, and with it its file, until it next writes to it. */
export async function endDumps(server: MysqlServer): Promise<void> {
  await withConnection(server.url, (connection) =>
    waitUntil('no dump is left', async () => {
      const [dumps] = await connection.query<RowDataPacket[]>(
        "select id as id from information_schema.processlist where command like 'Binlog Dump%'",
      );
      await Promise.allSettled(dumps.map(({ id }) => connection.query(`kill ${String(id)}`)));
      return dumps.length === 0;
    }),
  );
}

/** Leaves one new binlog file. */
export async function purge(app: InitProject, server = app.primary): Promise<void> {
  await endDumps(server);
  await purgeAll(server);
}
