import {
  StrandlineError,
  type DeadLetterStore,
  type IdentifiedDatabase,
  type IdListStore,
  type NotesOnce,
  type OperationCheckpoints,
  type StoredOwner,
} from '@strandline/core';
import { SCOPE_FIELD } from '../support/progress.js';
import type { Place } from './place.js';
import { derivedScope, PLAIN } from './scope.js';

/*
 * The record of an environment is two notes among the pipeline's id lists. A set-up writes the place, and the first write to the offset
 * store adds the id. Clones of a machine image in which `setup` has run thus get different ids. `destroy` and `setup --reset` delete both
 * with the pipeline's other rows.
 */

const PLACE = 'environment';
const ID = 'environment id';
/** The notes of a starting line, which `recovery` writes. */
export const SET_UP_NOTE = 'set up';
export const LINE_NOTE = 'starting line';
/** Where 0.7.0 keeps the scope until the first checkpoint. The hash of the derived scope follows. */
const SCOPE_NOTE = 'offset scope:';

export interface EnvironmentRecord extends Place {
  /** The address is that of the command which has confirmed a move. The next start replaces it, since it may have been a tunnel. */
  readonly isProvisional?: boolean | undefined;
  /**
   * When a set-up found no reason for a question, in Unix milliseconds. The first start asks only about offsets that were saved before
   * then, which that set-up cannot have seen: it has run with another Redis, or on another machine.
   */
  readonly checkedAt?: number | undefined;
  /** It is known not to be another pipeline under a new name. */
  readonly isConsumer?: boolean | undefined;
  /** It has begun in a database that may have replaced another, so it does not show other pipelines which environment this is. */
  readonly isAlone?: boolean | undefined;
  /** An earlier release has set it up, and its processes may make the first start. */
  readonly hasPlainKeys?: boolean | undefined;
}

export interface Id {
  /** That of the offset's name. */
  readonly scope: string;
  /** The same, unless the name is plain. */
  readonly id: string;
}

/** What a SQL store has for one pipeline. */
export interface Stored {
  readonly record: EnvironmentRecord | null;
  readonly id: Id | null;
  readonly owner: StoredOwner | null;
  /** The scope of the offset's name, if the store knows it. */
  readonly scope: string | null;
  /** What a set-up has found, until the first start. `wasReset` also stands for `--new-environment`. */
  readonly setUp: { readonly wasEmpty?: boolean; readonly wasReset?: boolean } | null;
}

/** Reads and writes the records in one SQL store. Reading creates no table. */
export class EnvironmentRecords {
  readonly #lists: (IdListStore & NotesOnce) | undefined;
  readonly #checkpoints: OperationCheckpoints | undefined;

  constructor(store: DeadLetterStore) {
    this.#lists = store.idLists?.();
    this.#checkpoints = store.checkpoints;
  }

  /** False for a user's own store without id lists. Its place is derived from the checkpoint or the offset each time. */
  get canStore(): boolean {
    return this.#lists !== undefined;
  }

  /** False for any user's own store. */
  get isBuiltIn(): boolean {
    return this.#lists?.addNote !== undefined;
  }

  async read(pipeline: string, identify: () => Promise<IdentifiedDatabase>): Promise<Stored> {
    const notes = await this.#notes(pipeline);
    let owner = (await this.#checkpoints?.load(pipeline, 'any server')) ?? null;
    // Such a store cannot record a move. A copy therefore gets another name, and the source refuses its checkpoint.
    if (!this.canStore && owner?.checkpoint && (await (await identify()).relate(owner.checkpoint)) !== 'same')
      owner = null;
    const noted = parse(notes.get(ID)) as Id | null;
    let scope =
      owner?.checkpoint?.identity[SCOPE_FIELD] ?? noted?.scope ?? (owner?.checkpoint ? PLAIN : null);
    if (scope === null && [...notes.keys()].some((name) => name.startsWith(SCOPE_NOTE)))
      scope = notes.get(SCOPE_NOTE + derivedScope(await identify()).replace(/.*\./, '')) ?? null;
    // A process of 0.7.0 knows no record. It may have made the first start, or followed a move under another name.
    const id = noted?.scope === scope ? noted : null;
    const record =
      id !== null || scope === null ? (parse(notes.get(PLACE)) as EnvironmentRecord | null) : null;
    const setUp = (parse(notes.get(SET_UP_NOTE)) as Stored['setUp']) ?? (notes.has(LINE_NOTE) ? {} : null);
    return { record, id, owner, scope, setUp };
  }

  /** The note must exist before `addId`. */
  async write(pipeline: string, record: EnvironmentRecord): Promise<void> {
    await this.#lists?.prepare();
    await this.#lists?.setNote(pipeline, PLACE, JSON.stringify(record));
  }

  /** If two processes draw an id together, both resolve with that of the first. */
  async addId(pipeline: string, id: Id): Promise<Id> {
    if (this.#lists?.addNote === undefined) return this.setId(pipeline, id);
    await this.#lists.addNote(pipeline, ID, JSON.stringify(id));
    // A reset or a failover can remove the note in between.
    return (parse((await this.#notes(pipeline)).get(ID)) as Id | null) ?? this.addId(pipeline, id);
  }

  async setId(pipeline: string, id: Id): Promise<Id> {
    await this.#lists?.setNote(pipeline, ID, JSON.stringify(id));
    return id;
  }

  async #notes(pipeline: string): Promise<ReadonlyMap<string, string>> {
    try {
      return (await this.#lists?.notes(pipeline)) ?? new Map();
    } catch (error) {
      if (error instanceof StrandlineError && error.code === 'LETTERS_SCHEMA') return new Map();
      throw error;
    }
  }
}

/** The record of a pipeline that has not run, with what an earlier set-up has left. */
export function recordBeforeStart(
  { record, owner, setUp }: Stored,
  here: IdentifiedDatabase,
): EnvironmentRecord {
  const earlier = (setUp ?? owner) === null ? {} : { isConsumer: true, hasPlainKeys: true };
  return { ...(record ?? earlier), seed: here.seed, addresses: null, server: here.runningServer };
}

/**
 * For a set-up: records the place of a pipeline that has no id yet. It needs no offset store, so it settles no question but those
 * that the operator has answered.
 */
export async function recordPlace(
  store: DeadLetterStore,
  pipeline: string,
  here: IdentifiedDatabase,
  { isNew, isConsumer }: Readonly<Record<'isNew' | 'isConsumer', boolean>>,
): Promise<void> {
  const records = new EnvironmentRecords(store);
  const stored = await records.read(pipeline, () => Promise.resolve(here));
  if (stored.scope !== null) return;
  const record = (isNew ? null : stored.record) ?? recordBeforeStart(stored, here);
  await records.write(pipeline, { ...record, ...(isConsumer && { isConsumer }) });
}

function parse(note: string | undefined): unknown {
  return note === undefined ? null : JSON.parse(note);
}
