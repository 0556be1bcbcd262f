/** Milliseconds. A healthy process can be this late, as during a full garbage collection. */
const SHORTEST = 5_000;

/**
 * Milliseconds after which the server ends a session that is silent inside a transaction, or does not read its result. A scan holds a
 * lock on the table and a snapshot, and a frozen or vanished process cannot release them. Every migration would queue behind that
 * lock, and the application's inserts behind the migration.
 */
export function scanLease(silenceTimeout: number): number {
  return Math.max(SHORTEST, Math.ceil(silenceTimeout));
}

/** Milliseconds for which a healthy process leaves the server waiting. */
export function leaseRenewal(silenceTimeout: number): number {
  return scanLease(silenceTimeout) / 4;
}
