export type { OutboxMessageOptions, PostgresOptions, RetentionOptions } from './config/config.js';
export type { ConnectionConfig } from './connection/connection.js';
export { PostgresSourceError, type PostgresErrorCode } from './config/errors.js';
export { postgres } from './postgres.js';
