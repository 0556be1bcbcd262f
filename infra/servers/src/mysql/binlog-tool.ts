import { mariadbKind } from '../mariadb/mariadb.js';
import { reasonOf, ServerError } from '../errors.js';
import { findOnPath } from '../process/run-program.js';
import type { Program } from '../process/unprivileged.js';
import { installBuild } from './mysql-builds.js';
import type { MysqlKind } from './mysql-kind.js';
import { mysqlKind } from './mysql.js';

/** The server's own program that prints a binlog: how to start it with some arguments. */
export type BinlogTool = (args: readonly string[]) => Program;

/**
 * `mysqlbinlog` or `mariadb-binlog` of the default version. It comes from the same packages as a local server (the MySQL
 * image lacks it), or else from the PATH.
 *
 * @throws ServerError `SERVER_UNAVAILABLE` with the reason of each way.
 */
export async function binlogTool(kind: MysqlKind['kind']): Promise<BinlogTool> {
  const server = kind === 'mysql' ? mysqlKind : mariadbKind;
  try {
    const { build, packages } = await installBuild(server, 'binlogTool');
    return (args) => packages.program(build.binlogTool.program, args);
  } catch (error) {
    const command = kind === 'mysql' ? 'mysqlbinlog' : 'mariadb-binlog';
    const file = await findOnPath(command);
    if (file !== undefined) return (args) => ({ file, args });
    throw new ServerError(
      'SERVER_UNAVAILABLE',
      `No tool to read the binlog of ${server.name} with:\n- packages: ${reasonOf(error)}\n- PATH: there is no ${command}`,
      `Install ${command}.`,
      error,
    );
  }
}
