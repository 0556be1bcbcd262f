export {
  backquoteName,
  backquoteTable,
  fillMarks,
  isPlainName,
  mysqlAccount,
  mysqlLiteral,
  mysqlValue,
  printableSql,
  quoteName,
  quoteTable,
  readableTable,
} from './quote.js';
export {
  doBlock,
  postgresLiteral,
  privateTable,
  PUBLIC_ROLES,
  revokePublic,
} from '@strandline/outbox/internal/postgres-sql';
export type { QualifiedName } from './quote.js';
export { MYSQL_INSTANCE, MYSQL_START_TIME } from './mysql-start.js';
export { DATABASE_PLACE, OWN_SCHEMA, ownDatabaseOf } from './own-database.js';
export { POSTGRES_INSTANCE, POSTGRES_RECOVERY_IF_KNOWN } from './postgres-recovery.js';
export { applyMigrations } from './migrations/apply.js';
export { planMigrations } from './migrations/plan.js';
export type {
  Catalog,
  Migration,
  MigrationSession,
  StoredVersions,
  VersionedSchema,
} from './migrations/schema.js';
export { migrationScript } from './migrations/script.js';
export {
  ADDRESS_CHECK_INTERVAL,
  balancedAddress,
  balanceCheck,
  findNewPrimary,
  type ReachedServer,
} from './owner/address-watch.js';
export type { Connections } from './owner/connections.js';
export type { Pool } from './owner/pool.js';
export type { Connected, DriverSession } from './owner/session.js';
export { ServerChange, View } from './owner/view.js';
export { MYSQL_SERVER, reachedMysql } from './connect/mysql-server.js';
export { MYSQL_TIME_LIMITS, TIME_LIMIT_REMEDY } from './connect/mysql-limits.js';
export {
  mysqlSession,
  POSTGRES_FORMATS,
  postgresSession,
  selectAtLogin,
  setPostgresSession,
} from './connect/session-settings.js';
export { BLOCKED_REMEDY, lockSeconds, lockTimeout, watchSocket } from './connect/abandoned.js';
export { MysqlClient, type MysqlClientSettings } from './connect/mysql-client.js';
export { MysqlEndpoint } from './connect/mysql-endpoint.js';
export { endClient, isRelayed, SERVER_START, type PostgresLogin } from './connect/postgres-session.js';
export { PostgresEndpoint, type SessionSettings } from './connect/postgres-endpoint.js';
export { ConnectionError } from './errors/connection-error.js';
export { ADVISED_CONNECTIONS, connectionLimitRemedy } from './errors/connection-limit.js';
export { codeOf, messageOf } from './errors/driver-error.js';
export {
  isContention,
  isRefusedLogin,
  isTransientError,
  isTransientKind,
  keepsSession,
  mayPass,
  type SqlErrorKind,
} from './errors/kinds.js';
export { errnoOf, mysqlErrorKind } from './errors/mysql.js';
export { postgresErrorKind } from './errors/postgres.js';
export { canonicalUrl, databaseKindOf, schemasOfUrl, type DatabaseKind } from './url/application-url.js';
export { parseUrl, withHosts } from './url/database-url.js';
export { mysqlPoolOptions, postgresPoolOptions } from './url/pool-options.js';
