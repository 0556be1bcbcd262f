export type { MysqlOptions, MysqlSourceOptions } from './config/config.js';
export { MysqlSourceError } from './config/errors.js';
export { mysql } from './mysql.js';
