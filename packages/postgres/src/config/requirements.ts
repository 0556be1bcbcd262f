/* What a pipeline requires of the server. `doctor` checks these rules, and `init` and `setup` plan by them. */

interface Reads {
  /** The pipeline has a history or prunes. */
  readonly readsTable: boolean;
  readonly start: string;
  readonly hasRun: boolean;
}

export function takesSnapshot({ start, hasRun }: Omit<Reads, 'readsTable'>): boolean {
  return start === 'snapshot' && !hasRun;
}

/** Whether the role must see every row of the outbox. The stream alone needs no privilege on the table. */
export function queriesOutbox(reads: Reads): boolean {
  return reads.readsTable || takesSnapshot(reads);
}
