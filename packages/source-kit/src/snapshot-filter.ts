import type { OutboxTable } from './outbox-options.js';

/** `snapshotWhere` as an operand; null without one. The line break ends a trailing SQL comment. */
export function snapshotFilter({ snapshotWhere }: OutboxTable): string | null {
  return snapshotWhere === undefined ? null : `(${snapshotWhere}\n)`;
}

/** The condition for the other rows, including those for which `snapshotWhere` is NULL. */
export function filteredOut(outbox: OutboxTable): string {
  const filter = snapshotFilter(outbox);
  return filter === null ? 'false' : `${filter} is not true`;
}
