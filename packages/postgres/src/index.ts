export type { OutboxMessageOptions, PostgresOptions, RetentionOptions } from './config/config.js';
export { PostgresSourceError } from './config/errors.js';
export { postgres } from './postgres.js';
