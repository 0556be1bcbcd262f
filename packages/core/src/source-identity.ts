/**
 * Identifies a log: for Postgres the system identifier, database, slot and timeline. The source writes and
 * checks it; the offset store only keeps it.
 */
export type SourceIdentity = Readonly<Record<string, string>>;
