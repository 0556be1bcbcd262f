import { StrandlineError, type IdListStore, type NotesOnce } from '@strandline/core';

/**
 * The scope that a pipeline has taken in one database, as a note in the SQL store. The note is named after the derived scope, so a dump
 * of the store does not apply in another database, or on another server. `destroy` and `setup --reset` delete it with the other rows.
 */
export class ScopeRecord {
  readonly #lists: (IdListStore & NotesOnce) | undefined;

  constructor(lists: IdListStore | undefined) {
    this.#lists = lists;
  }

  /** False for a user's own store. */
  get isAtomic(): boolean {
    return this.#lists?.addNote !== undefined;
  }

  /** Creates no table. */
  async read(pipeline: string, derived: string): Promise<string | null> {
    try {
      return this.isAtomic ? await this.#note(pipeline, derived) : null;
    } catch (error) {
      if (error instanceof StrandlineError && error.code === 'LETTERS_SCHEMA') return null;
      throw error;
    }
  }

  /** Resolves with the scope of the first process that has called this. */
  async add(pipeline: string, derived: string, scope: string): Promise<string> {
    if (this.#lists?.addNote === undefined) return scope;
    await this.#lists.prepare();
    await this.#lists.addNote(pipeline, listOf(derived), scope);
    // A reset or a failover can remove the note in between.
    return (await this.#note(pipeline, derived)) ?? this.add(pipeline, derived, scope);
  }

  async replace(pipeline: string, derived: string, scope: string): Promise<void> {
    await this.#lists?.prepare();
    await this.#lists?.setNote(pipeline, listOf(derived), scope);
  }

  async #note(pipeline: string, derived: string): Promise<string | null> {
    return (await this.#lists?.notes(pipeline))?.get(listOf(derived)) ?? null;
  }
}

/** The hash alone, because the name of a list has at most 64 characters. */
function listOf(derived: string): string {
  return `offset scope:${derived.slice(derived.indexOf('.') + 1)}`;
}
