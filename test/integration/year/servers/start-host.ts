import type { DatabaseKind } from '@strandline/test-kit';
import type { DatabaseHost, HostOptions } from './database-host.js';
import { MysqlHost } from './mysql-host.js';
import { PostgresHost } from './postgres-host.js';

/** A new server, which has the application's user and no database yet. */
export function startHost(kind: DatabaseKind, options: HostOptions = {}): Promise<DatabaseHost> {
  return kind === 'postgres' ? PostgresHost.start(options) : MysqlHost.start(kind, options);
}
