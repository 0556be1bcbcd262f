/**
 * A query for the Unix time at which a MySQL or MariaDB server started. Its uptime and UNIX_TIMESTAMP() are both taken at
 * the start of the statement, so their difference is constant. Each server executes only its own version comment. Neither
 * table needs a privilege.
 */
export const MYSQL_START_TIME = `SELECT UNIX_TIMESTAMP() - CAST(variable_value AS SIGNED)
  FROM /*!50700 performance_schema.global_status */ /*M! information_schema.global_status */
  WHERE variable_name = 'Uptime'`;

/** An expression that names a running server. The SQL store and an inbox compare theirs. */
export const MYSQL_INSTANCE = `CONCAT_WS(' ', @@hostname, @@port, @@server_id, (${MYSQL_START_TIME}))`;
