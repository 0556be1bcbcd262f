/**
 * An expression for the position at which a Postgres primary last finished recovery. It is 0/0 after a clean start.
 *
 * When one backend crashes, the postmaster ends the others and recovers from the WAL, which loses asynchronous commits. It keeps
 * its start time, so only the two together name a server that has all of its commits. The position needs no privilege, no
 * command resets it, and each recovery ends further on than the last.
 */
const POSTGRES_RECOVERY = "coalesce(pg_catalog.pg_last_wal_replay_lsn(), '0/0')";

/** The same on any server. It is null on a standby, whose position keeps moving, and on Aurora, which refuses the function. */
export const POSTGRES_RECOVERY_IF_KNOWN = `case when not pg_catalog.pg_is_in_recovery()
  and pg_catalog.to_regproc('aurora_version') is null then ${POSTGRES_RECOVERY} end`;

/**
 * An expression that names a running server by its start and its last recovery. The SQL store and an inbox compare theirs. No
 * session setting affects how this format is written or read.
 */
export const POSTGRES_INSTANCE = `concat_ws(' ', to_char(pg_catalog.pg_postmaster_start_time() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), ${POSTGRES_RECOVERY_IF_KNOWN})`;
