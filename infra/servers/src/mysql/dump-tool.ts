import { tmpdir } from 'node:os';
import path from 'node:path';
import { mariadbKind } from '../mariadb/mariadb.js';
import { localTool } from '../origins/choose.js';
import { runProgram } from '../process/run-program.js';
import { installBuild } from './mysql-builds.js';
import type { MysqlKind } from './mysql-kind.js';
import { mysqlKind } from './mysql.js';

/** Runs `mysqldump` or `mariadb-dump` of the default version as the URL's user, and returns the dump. */
export async function mysqlDump(
  kind: MysqlKind['kind'],
  url: string,
  args: readonly string[],
): Promise<string> {
  const remedy = kind === 'mysql' ? 'Install micromamba.' : 'Run on Debian.';
  const { build, packages } = await localTool('mysqldump', remedy, () =>
    installBuild(kind === 'mysql' ? mysqlKind : mariadbKind, 'binlogTool'),
  );
  const program = path.join(path.dirname(build.binlogTool.program), 'mysqldump');
  const { hostname, port, username, password } = new URL(url);
  const login = ['--no-defaults', '-h', hostname, '-P', port, '-u', username];
  return runProgram(packages.program(program, [...login, ...args]), tmpdir(), undefined, {
    MYSQL_PWD: decodeURIComponent(password),
  });
}
