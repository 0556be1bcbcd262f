export { MysqlDatabase } from './database.js';
export { ownDatabaseOf } from '@strandline/sql';
