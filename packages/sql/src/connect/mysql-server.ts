import type { ReachedServer } from '../owner/address-watch.js';

/** Galera's nodes often share their server_id. MariaDB derives its server_uid from the port and the network card, so containers can share that. */
const NAMES = ['hostname', 'port', 'server_id', 'server_uuid', 'server_uid'];
/** An Aurora reader has only the second set. */
const READ_ONLY = ['read_only', 'innodb_read_only'];

/** Asks which server a connection has reached. SHOW omits the variables that a server does not have. */
export const MYSQL_SERVER = {
  sql: `show global variables where variable_name in ('${[...NAMES, ...READ_ONLY].join("', '")}')`,
  rowsAsArray: true,
};

/** @param rows the result of `MYSQL_SERVER` */
export function reachedMysql(rows: unknown): ReachedServer {
  const values = new Map((rows as unknown[][]).map(([name, value]) => [String(name), String(value)]));
  return {
    server: NAMES.flatMap((name) => values.get(name) ?? []).join(' '),
    isPrimary: READ_ONLY.every((name) => (values.get(name) ?? 'OFF') === 'OFF'),
  };
}
