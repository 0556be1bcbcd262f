import {
  readPart,
  StrandlineError,
  type CheckpointStore,
  type HistoryStore,
  type IdListStore,
  type KeyMappingStore,
  type Offset,
  type OffsetStore,
  type RegisteredPipeline,
  type SourceIdentity,
  type StoredOwner,
} from '@strandline/core';
import { isOfReplay, progressOf } from '@strandline/delivery';
import { awaitedPipelines, type AwaitedPipeline } from '../ledger/starting-line.js';
import { HistoryNotes } from '../history/notes.js';

export interface KnownPipeline {
  readonly pipeline: string;
  /** Where its next start would resume. Null if neither store has that. */
  readonly offset: Offset | null;
  /** Empty if its source is unknown. */
  readonly identity: SourceIdentity;
  /**
   * `offset` is the pipeline's checkpoint, because its own offset is in another store, is lost, or depends on writes
   * that were lost.
   */
  readonly atCheckpoint: boolean;
}

export interface RegistryStores {
  readonly offsets: OffsetStore;
  readonly checkpoints?: CheckpointStore | undefined;
  readonly history?: HistoryStore | undefined;
  readonly keyMappings?: KeyMappingStore | undefined;
  /** Only if the pruning pipeline records a history. */
  readonly lists?: IdListStore | undefined;
  /**
   * The same store as `lists`, but given with or without a history, for the starting lines. Without a history its table
   * may be missing, which means that no pipeline has a line.
   */
  readonly setups?: IdListStore | undefined;
}

/**
 * The pipelines that the stores know. Once a pipeline has been seen in the offset store it is also loaded by name,
 * because a listing can miss keys that are moving between the nodes of a cluster.
 */
export class PipelineRegistry {
  readonly #stores: RegistryStores;
  readonly #names: readonly string[];
  #known: ReadonlySet<string> | null = null;

  /** @param names pipelines that are loaded even if they were never listed */
  constructor(stores: RegistryStores, names: readonly string[]) {
    this.#stores = stores;
    this.#names = names;
  }

  /** Lists the offset store, which is slow if that is large. */
  async all(): Promise<readonly KnownPipeline[]> {
    const listed = await this.#stores.offsets.list();
    const names = new Set(listed.map(({ pipeline }) => pipeline));
    const others = [...(this.#known ?? [])].filter((name) => !names.has(name));
    const found = [...listed, ...(await this.#load(others))];
    this.#known = new Set([...this.#names, ...found.map(({ pipeline }) => pipeline)]);
    return this.#withOwners(found);
  }

  /** Like `all`, but only reloads the offsets that an earlier call has found, without listing the offset store again. */
  async known(): Promise<readonly KnownPipeline[]> {
    return this.#known === null ? this.all() : this.#withOwners(await this.#load([...this.#known]));
  }

  /**
   * The pipelines that are set up and have not started. Call this before `all` or `known`. A first start saves its
   * offset and then removes its line, so in the other order both calls could miss it.
   */
  async awaited(): Promise<readonly AwaitedPipeline[]> {
    return this.#stores.setups === undefined ? [] : awaitedPipelines(this.#stores.setups);
  }

  /** The servers that a pipeline has read from, as far as they are known. */
  async pastServers(pipeline: string): Promise<readonly SourceIdentity[]> {
    const { history, lists } = this.#stores;
    // Before the first start with a history there are no tables.
    const hasNotes = ((await history?.state(pipeline)) ?? null) !== null;
    const { servers } = await HistoryNotes.read(hasNotes ? lists : undefined, pipeline);
    return [...servers, ...(await this.#pastIdentities(pipeline))];
  }

  /**
   * Whether `pastServers` may lack one. Without a history, only the last move of the offset is remembered, and it can hide an earlier one.
   *
   * @param hasMoved `pastServers` has another server than the present one
   */
  async mayLackServers(pipeline: string, hasMoved: boolean): Promise<boolean> {
    const { history, lists, offsets } = this.#stores;
    if (((await history?.state(pipeline)) ?? null) === null)
      return hasMoved || (await offsets.replaced(pipeline)) !== null;
    return hasMoved && (await HistoryNotes.read(lists, pipeline)).origin === undefined;
  }

  /** The description that a pipeline has recorded of its tables and keys. Null if there is none, or this user cannot read it. */
  async keyMappingOf(pipeline: string): Promise<string | null> {
    try {
      return (await this.#stores.keyMappings?.load(pipeline, { readOnly: true })) ?? null;
    } catch (error) {
      if (error instanceof StrandlineError && !error.transient) return null;
      throw error;
    }
  }

  /** The identities that a pipeline had, as far as its history and its replaced offset go back. */
  async #pastIdentities(pipeline: string): Promise<readonly SourceIdentity[]> {
    const { offsets, history } = this.#stores;
    const spans = (await history?.state(pipeline))?.spans ?? [];
    const replaced = (await offsets.replaced(pipeline))?.offset ?? [];
    return [replaced, spans].flat().map(({ identity }) => identity);
  }

  async #load(names: readonly string[]): Promise<RegisteredPipeline[]> {
    const found: RegisteredPipeline[] = [];
    for (const pipeline of names) {
      const offset = await this.#stores.offsets.load(pipeline);
      if (offset !== null) found.push({ pipeline, offset });
    }
    return found;
  }

  /**
   * Adds the checkpoints from the SQL store. They are read after the offsets, so a pipeline that advances in between
   * can only make its checkpoint seem newer, never older.
   */
  async #withOwners(registered: readonly RegisteredPipeline[]): Promise<KnownPipeline[]> {
    const saved = new Map(registered.map(({ pipeline, offset }) => [pipeline, offset]));
    const owners = new Map(
      ((await this.#stores.checkpoints?.list()) ?? [])
        // The partitions of a topic read no table.
        .filter(({ pipeline }) => readPart(pipeline) === null)
        .map((owner) => [owner.pipeline, owner]),
    );
    const found: KnownPipeline[] = [];
    for (const pipeline of new Set([...saved.keys(), ...owners.keys()])) {
      const one = await this.#describe(pipeline, saved.get(pipeline) ?? null, owners.get(pipeline) ?? null);
      // A replay from the log needs no rows, and one from the history protects its rows with a pin.
      if (!isOfReplay(one.identity)) found.push(one);
    }
    return found;
  }

  async #describe(pipeline: string, saved: Offset | null, owner: StoredOwner | null): Promise<KnownPipeline> {
    const { offset, behind } = progressOf(saved, owner);
    const atCheckpoint = behind !== null && (owner?.checkpoint ?? null) !== null;
    if (offset !== null) return { pipeline, offset, identity: offset.identity, atCheckpoint };
    const identity = (await this.#pastIdentities(pipeline)).at(-1) ?? {};
    return { pipeline, offset, identity, atCheckpoint };
  }
}
