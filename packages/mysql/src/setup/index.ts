export { MysqlDatabase } from './database.js';
export { ownDatabaseOf } from '../catalog/own-database.js';
