import type { Driver } from './driver.js';
import { mysqlDriver } from './mysql/mysql-driver.js';
import type { DatabaseName } from './names.js';
import { postgresDriver } from './postgres/postgres-driver.js';

/** They load their client libraries on demand, so that a restart does not wait for those of another database. */
export const DRIVERS: Readonly<Record<DatabaseName, Driver>> = {
  postgres: postgresDriver,
  mysql: mysqlDriver,
  mariadb: mysqlDriver,
};
