import {
  StrandlineError,
  type OffsetSeed,
  type OffsetStore,
  type OperationCheckpoints,
  type RegisteredPipeline,
  type StoredCheckpoint,
} from '@strandline/core';
import { isOfReplay, recordsOf, SCOPE_FIELD } from '../support/progress.js';
import { readEvidence, type Evidence, type Witness } from './evidence.js';
import { isFromElsewhere, recognized } from './same-image.js';
import type { ScopeRecord } from './scope-record.js';
import {
  derivedPartOf,
  derivedScope,
  hasRandomPart,
  joinName,
  PLAIN,
  randomPart,
  SEPARATOR,
  splitName,
} from './scope.js';

/*
 * Several environments may share an offset store, so a stored name has a scope (see `scope.ts`). The first of these
 * rules that applies gives the scope:
 *
 * 1. The checkpoint was saved for this database, and records a scope. That keeps it through a MySQL failover. If it records none, the
 *    pipeline began before names had scopes, or without the option `defaults` of 0.6.0 and 0.7.0, and keeps the plain name.
 * 2. The SQL store has a `ScopeRecord` for this database.
 * 3. The offset store has an offset of this database: the SQL store is new or lost. The identity is not enough for that
 *    (see `same-image.ts`). If it has none, the server may show that the pipeline has run under the plain name.
 * 4. The scope is derived from the names of the database and its server. It also gets a random part.
 *
 * A scope by rule 3 or 4 is provisional: each use asks the SQL store again, and the first write stores it as the record. If two processes
 * start together, the one that stores it second takes the other's. Only `setup` stores a plain name, and a start waits for that: the
 * pipeline is getting a history or its first SQL store, and a process that has no such store may still be running.
 *
 * A dump of production has production's checkpoint, but is another database. It gets a scope by rule 4, which has no offset. That
 * is no first start: the checkpoint stands in for a lost offset, and the source refuses it as another database's.
 */

interface Stores {
  /** As they were configured. */
  readonly offsets: OffsetStore;
  readonly checkpoints: OperationCheckpoints | undefined;
  readonly record: ScopeRecord;
  readonly witness: Witness;
}

type Listing = readonly RegisteredPipeline[];

/** The names under which one environment keeps its pipelines and replays in the offset store. Only `settle` and `keepPlain` write. */
export class OffsetNames {
  readonly #pipeline: string;
  readonly #stores: Stores;
  /** By name, the scopes that the SQL store has given. */
  readonly #settled = new Map<string, string>();
  /** By name, the result of rule 3. Null if it has found nothing. */
  readonly #found = new Map<string, string | null>();
  readonly #resolving = new Map<string, Promise<string | null>>();
  #random = randomPart();

  constructor(pipeline: string, stores: Stores) {
    this.#pipeline = pipeline;
    this.#stores = stores;
  }

  /** @param name a pipeline or replay, or a name from a listing, which keeps the scope that it has */
  async stored(name: string): Promise<string> {
    const { bare, scope } = splitName(name);
    return joinName(bare, name.includes(SEPARATOR) ? scope : await this.scope(bare));
  }

  /** Like `stored`, before a write. */
  async forWriting(name: string): Promise<string> {
    if (!name.includes(SEPARATOR)) await this.settle();
    return this.stored(name);
  }

  /**
   * Empty for a plain name. A replay has the scope of this pipeline, and so has a pipeline of which no store knows.
   *
   * @param listing lets rule 3 find another pipeline's name with a random part
   */
  async scope(given: string, listing?: Listing): Promise<string> {
    // `orders#replay` belongs to `orders`.
    const name = given.replace(/#.*/, '');
    const scope = this.#settled.get(name) ?? (await this.#provisional(name, listing));
    if (scope !== null) return scope;
    if (name !== this.#pipeline) return this.scope(this.#pipeline);
    return (await this.#derived()) + (this.#stores.record.isAtomic ? this.#random : '');
  }

  /** Whether the SQL store has given the scope of this name. */
  isSettled(name: string): boolean {
    return this.#settled.has(name);
  }

  /** Stores this pipeline's scope, if it is provisional and not plain. */
  async settle(): Promise<void> {
    const name = this.#pipeline;
    const scope = await this.scope(name);
    if (this.#settled.has(name) || scope === PLAIN) return;
    const isNew = hasRandomPart(scope) && (this.#found.get(name) ?? null) === null;
    try {
      this.#settled.set(name, await this.#stores.record.add(name, await this.#derived(), scope));
    } catch (error) {
      // `offsets set` works without the store's tables. Any scope but a new random one can be found again.
      if (isNew || isTransient(error)) throw error;
    }
  }

  /** Whether this pipeline has a plain name that neither a checkpoint nor `keepPlain` has recorded. */
  async awaitsSetup(): Promise<boolean> {
    const [name, { offsets, checkpoints, record }] = [this.#pipeline, this.#stores];
    if (!record.isAtomic || (await this.scope(name)) !== PLAIN) return false;
    // The offset is read first. It names a checkpoint that is missing only if the store is lost, which no set-up mends.
    const { checkpoint: named } = recordsOf((await offsets.load(name))?.identity ?? {});
    const checkpoint = (await checkpoints?.load(name, 'any server'))?.checkpoint;
    if (checkpoint ? SCOPE_FIELD in checkpoint.identity : named !== undefined) return false;
    return (await record.read(name, await this.#derived())) === null;
  }

  async keepPlain(): Promise<void> {
    await this.#stores.record.replace(this.#pipeline, await this.#derived(), PLAIN);
    this.#settled.set(this.#pipeline, PLAIN);
  }

  /**
   * For a name whose offset is missing, or relies on no checkpoint. Another process may have reset the pipeline, which gives it a new
   * scope.
   */
  async recheck(name: string): Promise<void> {
    // An owner must be able to write a lost offset again while the SQL store is down.
    if ((await this.#askStore(name).catch(() => undefined)) !== null) return;
    this.#settled.delete(name);
    this.#found.delete(name);
  }

  /** Other pipelines may have begun since, or may have been reset. */
  forgetOthers(): void {
    for (const known of [this.#settled, this.#found])
      for (const name of known.keys()) if (name !== this.#pipeline) known.delete(name);
  }

  /** For when the pipeline's rows in the SQL store have been deleted. */
  forget(): void {
    this.#settled.clear();
    this.#found.clear();
    this.#random = randomPart();
  }

  async #provisional(name: string, listing: Listing | undefined): Promise<string | null> {
    const found = this.#found.get(name);
    if (found !== undefined) return name === this.#pipeline ? ((await this.#askStore(name)) ?? found) : found;
    const resolving =
      this.#resolving.get(name) ?? this.#resolve(name, listing).finally(() => this.#resolving.delete(name));
    this.#resolving.set(name, resolving);
    return resolving;
  }

  async #resolve(name: string, listing: Listing | undefined): Promise<string | null> {
    const settled = await this.#askStore(name);
    if (settled !== null) return settled;
    const found = await this.#search(name, listing);
    // The slot that the search has seen may be that of a process which has just stored its scope.
    const since = found === null ? null : await this.#askStore(name);
    this.#found.set(name, found);
    return since ?? found;
  }

  /** Rules 1 and 2. */
  async #askStore(name: string): Promise<string | null> {
    const { checkpoints, record, witness } = this.#stores;
    const database = await witness.identify();
    const checkpoint = (await checkpoints?.load(name, 'any server'))?.checkpoint ?? null;
    const isOwn = checkpoint !== null && (await database.relate(checkpoint)) === 'same';
    let scope = isOwn ? scopeIn(checkpoint) : null;
    const plain = scope === PLAIN ? await this.#plain(name) : null;
    if (plain !== null && (await database.relate(plain)) !== 'same') scope = null;
    scope ??= await record.read(name, derivedScope(database));
    if (scope !== null) this.#settled.set(name, scope);
    return scope;
  }

  /** Rule 3. */
  async #search(name: string, listing: Listing | undefined): Promise<string | null> {
    const { offsets, witness } = this.#stores;
    const [isOwn, derived, plain] = [name === this.#pipeline, await this.#derived(), await this.#plain(name)];
    const saved = new Map<string, OffsetSeed | null>();
    if (plain !== null && (await (await witness.identify()).relate(plain)) === 'same') {
      // A pipeline with a random part has never had a plain name, so that replay is another environment's.
      if (!isOwn && isOfReplay(plain.identity))
        return hasRandomPart(await this.scope(this.#pipeline)) ? null : PLAIN;
      if (!isOwn) return PLAIN;
      saved.set(PLAIN, plain);
    }
    saved.set(derived, await offsets.load(joinName(name, derived)));
    // A listing is slow in a large Redis, and a user may be denied it.
    const listed = listing ?? (isOwn ? await offsets.list().catch(unlessTransient) : null) ?? [];
    for (const { pipeline, offset } of listed) {
      const { bare, scope } = splitName(pipeline);
      if (bare === name && derivedPartOf(scope) === derived) saved.set(scope, offset);
    }
    const found: { scope: string; evidence: Evidence }[] = [];
    for (const [scope, offset] of saved) {
      const evidence =
        offset && (isOwn || !isOfReplay(offset.identity)) && (await readEvidence(witness, offset));
      // A disk snapshot has the slot too, and an idle owner of a plain name does not show that it is running.
      if (evidence && (scope !== PLAIN || !isFromElsewhere(evidence))) found.push({ scope, evidence });
    }
    const best = recognized(found)?.scope ?? null;
    // A user's own store cannot record the plain name, so after a failover nothing would show that it was this pipeline's.
    if (best === null && !this.#stores.record.isAtomic && saved.has(PLAIN) && saved.get(derived) === null)
      return PLAIN;
    if (best === null && isOwn && plain === null) return (await this.#hasLostPlain()) ? PLAIN : null;
    if (best !== null || isOwn || plain === null) return best;
    // The plain name is another database's, and it may be the one that this pipeline's scope would give.
    return hasRandomPart(await this.scope(this.#pipeline)) ? null : derived;
  }

  /** A dump of another database can have the same sign, but then has its SQL store too. */
  async #hasLostPlain(): Promise<boolean> {
    const [name, { checkpoints, witness }] = [this.#pipeline, this.#stores];
    const database = await witness.identify();
    if ((await database.showsStart?.(name).catch(unlessTransient)) !== true) return false;
    return ((await checkpoints?.load(name, 'any server')) ?? null) === null;
  }

  /** A reset leaves only the offset that it has replaced. */
  async #plain(name: string): Promise<OffsetSeed | null> {
    const { offsets } = this.#stores;
    return (await offsets.load(name)) ?? (await offsets.replaced(name))?.offset ?? null;
  }

  async #derived(): Promise<string> {
    return derivedScope(await this.#stores.witness.identify());
  }
}

function scopeIn({ identity }: StoredCheckpoint): string {
  return identity[SCOPE_FIELD] ?? PLAIN;
}

function isTransient(error: unknown): boolean {
  return !(error instanceof StrandlineError) || error.transient;
}

function unlessTransient(error: unknown): null {
  if (isTransient(error)) throw error;
  return null;
}
