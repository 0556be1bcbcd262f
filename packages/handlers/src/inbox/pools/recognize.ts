import type { Pool as MysqlPool } from 'mysql2/promise';
import type { Pool as PostgresPool } from 'pg';
import { configError } from '../common/errors.js';
import { has } from '../common/members.js';

/** Checks members instead of the class, because the application may use another copy of the driver. */
export function isPostgresPool(pool: object): pool is PostgresPool {
  // A single client has no connection counts.
  return has(pool, 'function', 'connect', 'query', 'end') && has(pool, 'number', 'totalCount', 'idleCount');
}

export function isMysqlPool(pool: object): pool is MysqlPool {
  // A pool cluster has `of`, a callback pool has `promise`, and another library's pool has no inner `pool`.
  return (
    has(pool, 'function', 'getConnection', 'query', 'execute') &&
    has(pool, 'object', 'pool') &&
    !has(pool, 'function', 'of') &&
    !has(pool, 'function', 'promise')
  );
}

/** The error for a client that is neither a supported pool nor an ORM. */
export function unsupportedClient(client: object): Error {
  return configError(
    has(client, 'function', 'getConnection', 'promise')
      ? 'The inbox was given a mysql2 callback pool. Pass pool.promise(), or create the pool with mysql2/promise.'
      : "The inbox needs a pg Pool, a mysql2/promise pool, TypeORM's DataSource, or the client of Prisma, Drizzle, Kysely, Knex or Sequelize. " +
          'For another library, pass { transaction, runSql }. Single connections and pool clusters are not supported.',
  );
}
