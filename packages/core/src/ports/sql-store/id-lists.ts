/**
 * Named lists of outbox ids, for `verify`: the rows that predate a pipeline's history, and the rows that a repair is to
 * deliver. A list has a short note and pages numbered from 0. Errors are those of the dead-letter store.
 */
export interface IdListStore {
  /** Creates the table if needed. */
  prepare(): Promise<void>;
  /** The notes by list name. */
  notes(pipeline: string): Promise<ReadonlyMap<string, string>>;
  /** Creates the list, or replaces its note. */
  setNote(pipeline: string, list: string, note: string): Promise<void>;
  /** Creates or replaces a page. */
  setPage(pipeline: string, list: string, page: number, ids: readonly string[]): Promise<void>;
  /** Null if there is no such page. */
  page(pipeline: string, list: string, page: number): Promise<readonly string[] | null>;
  /** By list name, page 0 of those of the lists that have one. Without this method, `page` is called for each. */
  firstPages?(pipeline: string, lists: readonly string[]): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Deletes the note and all pages. */
  remove(pipeline: string, list: string): Promise<void>;
}
