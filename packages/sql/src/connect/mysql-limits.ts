/** The limits on time that a server or an account can impose on a session. Only MySQL has the first, and only MariaDB the others. */
export const MYSQL_TIME_LIMITS = [
  'max_execution_time',
  'max_statement_time',
  'idle_transaction_timeout',
  'idle_readonly_transaction_timeout',
  'idle_write_transaction_timeout',
] as const;

const [OF_MYSQL, ...OF_MARIADB] = MYSQL_TIME_LIMITS.map((name) => `, ${name} = 0`);

/**
 * The end of a SET SESSION statement that turns them off. Strandline's own sessions wait and scan on purpose, as a standby does for
 * its lock and a snapshot for a slow handler, and they have their own timeouts. Never send it on a connection of the application.
 *
 * Each server runs only its own comment: MariaDB skips those for MySQL 5.7 and newer.
 */
export const NO_MYSQL_TIME_LIMITS = `/*!50708 ${OF_MYSQL ?? ''} */ /*M! ${OF_MARIADB.join('')} */`;

/** For a statement that such a limit has ended nevertheless. */
export const TIME_LIMIT_REMEDY =
  'Strandline turns that limit off for its sessions, so a proxy may have ignored the setting. Connect directly to the server, ' +
  'or set max_execution_time (on MariaDB, max_statement_time of the server and the user) to 0.';
