import { mariadbKind } from '../mariadb/mariadb.js';
import { connectionStringIn } from '../origins/choose.js';
import type { MysqlKind } from './mysql-kind.js';
import type { MysqlOptions } from './mysql-options.js';
import { prepareServerOfKind, startServerOfKind, type MysqlServer } from './mysql-server.js';
import { mysqlKind } from './mysql.js';

const kinds = [mysqlKind, mariadbKind];

/** A kind alone is the environment's server of that kind, or else the default version; the others are as in `mysql:8.0`. */
export type MysqlServerName = MysqlKind['kind'] | `${MysqlKind['kind']}:${string}`;

/** The version matrix: every tested version, or only the environment's server where it names one of that kind. */
export function mysqlServersOfRun(): MysqlServerName[] {
  return kinds.flatMap(({ kind, urlVariable, versions }) => {
    const others = connectionStringIn(urlVariable, {}) === undefined ? versions.slice(1) : [];
    return [kind, ...others.map(({ version }): MysqlServerName => `${kind}:${version}`)];
  });
}

export function isMysqlServerName(text: string): text is MysqlServerName {
  return kinds.some(
    ({ kind }) => text === kind || (text.startsWith(`${kind}:`) && text.length > kind.length + 1),
  );
}

export function kindOf(name: MysqlServerName): MysqlKind['kind'] {
  return name.startsWith(mysqlKind.kind) ? 'mysql' : 'mariadb';
}

/** `startMysql` or `startMariadb`, by a name. */
export function startMysqlServer(name: MysqlServerName, options: MysqlOptions = {}): Promise<MysqlServer> {
  const { kind, version } = partsOf(name);
  return startServerOfKind(kind, version === undefined ? options : { version, ...options });
}

/** Downloads what `startMysqlServer` needs, which may take a minute the first time. */
export function prepareMysqlServer(name: MysqlServerName): Promise<void> {
  const { kind, version } = partsOf(name);
  return prepareServerOfKind(kind, version);
}

function partsOf(name: MysqlServerName): { kind: MysqlKind; version: string | undefined } {
  const [, version] = name.split(':');
  return { kind: kindOf(name) === 'mysql' ? mysqlKind : mariadbKind, version };
}
