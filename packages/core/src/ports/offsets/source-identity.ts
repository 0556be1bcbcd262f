/**
 * Identifies a log: for Postgres the system identifier, database, slot and timeline. The source writes and
 * checks it; the offset store only keeps it.
 */
export type SourceIdentity = Readonly<Record<string, string>>;

/** The pipeline sets this field to `yes` while dead letters whose positions count other tables lie ahead of the watermark. */
export const RENUMBERED_FIELD = 'renumbered';

/**
 * Whether `outboxes`, or the `outbox` beside it, has changed since the offset was saved. A position counts the outbox rows
 * of its transaction, so a saved position inside a transaction may now denote another row. The source then delivers that
 * transaction again.
 *
 * The same goes for dead letters from before such a change, which are recognized only in a whole transaction. An offset that
 * an operator has set names no checkpoint and is exempt, or an event that it skips would come back.
 */
export function isRenumbered(saved: SourceIdentity, now: SourceIdentity): boolean {
  if (saved[RENUMBERED_FIELD] === 'yes' && 'checkpoint' in saved) return true;
  if (saved['outboxes'] !== now['outboxes']) return true;
  return now['outboxes'] !== undefined && saved['table'] !== now['table'];
}
