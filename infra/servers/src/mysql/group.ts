import { randomBytes, randomUUID } from 'node:crypto';
import { freePort } from '../process/free-port.js';
import { withConnection } from './mysql-databases.js';
import { superuser } from './mysql-options.js';
import { startServerOfKind, type MysqlServer } from './mysql-server.js';
import { mysqlKind } from './mysql.js';

export interface MysqlGroup extends AsyncDisposable {
  /** The first one starts as the primary. */
  readonly members: readonly [MysqlServer, MysqlServer, MysqlServer];
  /** Adds a member that has left or was restarted. Resolves when it is in the group, where it may still be catching up. */
  join(member: MysqlServer): Promise<void>;
}

/**
 * Three local MySQL servers under Group Replication in single-primary mode.
 *
 * @throws ServerError as the start of any server.
 */
export async function startMysqlGroup(): Promise<MysqlGroup> {
  const password = randomBytes(12).toString('hex');
  const ports = [await freePort(), await freePort(), await freePort()] as const;
  const name = randomUUID();
  const started: MysqlServer[] = [];
  const dispose = async (): Promise<void> => {
    await Promise.all(started.map((member) => member[Symbol.asyncDispose]()));
  };
  const join = (member: MysqlServer): Promise<void> =>
    run(member, `START GROUP_REPLICATION USER = '${superuser}', PASSWORD = '${password}'`);
  const add = async (port: number): Promise<MysqlServer> => {
    const settings = memberSettings(name, port, ports);
    const member = await startServerOfKind(mysqlKind, { origin: 'local', port, settings, password });
    started.push(member);
    if (started.length === 1) await run(member, 'SET GLOBAL group_replication_bootstrap_group = ON');
    await join(member);
    await run(member, 'SET GLOBAL group_replication_bootstrap_group = OFF');
    return member;
  };
  try {
    return {
      members: [await add(ports[0]), await add(ports[1]), await add(ports[2])],
      join,
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

function memberSettings(name: string, port: number, ports: readonly number[]): Record<string, string> {
  const address = (each: number): string => `127.0.0.1:${String(each)}`;
  return {
    'plugin-load-add': 'group_replication.so',
    'report-host': '127.0.0.1',
    'group-replication-group-name': name,
    'group-replication-start-on-boot': 'OFF',
    // The default stack, XCom, listens on every interface. This one uses the server's own port.
    'group-replication-communication-stack': 'MYSQL',
    'group-replication-local-address': address(port),
    'group-replication-group-seeds': ports.map(address).join(),
    // A member's first login with caching_sha2_password needs TLS.
    'group-replication-ssl-mode': 'REQUIRED',
    'group-replication-recovery-use-ssl': 'ON',
  };
}

async function run(member: MysqlServer, statement: string): Promise<void> {
  await withConnection(member.url, (connection) => connection.query(statement));
}
