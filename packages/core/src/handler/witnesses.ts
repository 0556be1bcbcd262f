/*
 * The contract by which an inbox notices that its database has gone back, as in a failover or restore. It is not public.
 *
 * A _witness_ is the record of an event whose effect an inbox has committed. The pipeline keeps a few recent ones, and saves them with
 * its checkpoint. Each transaction of the inbox first requires some of them in its table. Once it has committed, its own record can
 * replace those: a database that has a transaction also has all that this transaction has seen.
 *
 * All values are plain data, because the handler may be in a thread.
 */

export interface Witness {
  /** Identifies the records of one inbox in one table, also in a copy of its database. */
  readonly inbox: string;
  /** A checksum of the names of the inbox, its table and its database. It serves for a table that has lost that id too. */
  readonly home: string;
  /** The record's digest, in hex. */
  readonly digest: string;
  /** When it was recorded, in Unix milliseconds. */
  readonly at: number;
  /** The commit time of the oldest event that it or a replaced witness stands for, in Unix milliseconds. */
  readonly since: number;
  /**
   * - `applied`: its transaction has inserted it.
   * - `found`: its transaction has skipped the event, so it shows nothing about other records.
   * - `late`: its event was so old that a replay may not reach it. Only the next such witness replaces it.
   * - `rebuilt`: it is a rebuild's own record, which no replay would bring back.
   */
  readonly kind: 'applied' | 'found' | 'late' | 'rebuilt';
  /** It is from an earlier session, or from a replay. */
  readonly isInherited?: boolean;
}

/** The witnesses that a transaction must find. */
export interface DueWitnesses {
  /** The key whose earlier effects they stand for. Null if they stand for all. */
  readonly key: string | null;
  readonly witnesses: readonly Witness[];
}

/** What one inbox lacks. */
export interface Loss {
  /** The newest missing witness, with the `since` of all. Its kind is `late` unless a replay can apply what is lost. */
  readonly witness: Witness;
  /** Where that replay must begin, in Unix milliseconds. */
  readonly from: number;
}

/** The witnesses of a session. */
export interface Witnesses {
  /** For a transaction that is about to begin. They can belong to any inbox. */
  due(events: readonly { readonly key: string }[]): DueWitnesses;
  /**
   * Call it after the commit, and before the handler returns.
   * @param checked those of `due` that belong to the same inbox
   */
  add(witness: Witness, checked: DueWitnesses): void;
}
