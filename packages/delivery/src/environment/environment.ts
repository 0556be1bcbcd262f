import { StrandlineError, type OffsetStore, type Remedy, type SourceIdentity } from '@strandline/core';
import { bringStoreAlong } from '../checkpoint/lost-store.js';
import { decide, withFits, type Decision } from './decide.js';
import { moveOffset } from './move.js';
import { isFenced } from './place.js';
import { movedAway, separating, type Doubt } from './questions.js';
import type { EnvironmentRecord, Id, Stored } from './record.js';
import { derivedScope, joinName, keyPartOf, PLAIN, randomPart } from './scope.js';
import { findOffsets, identify, unlessTransient, type Surroundings } from './surroundings.js';

/** Containers may get a new address at each deploy. */
const MAX_ADDRESSES = 20;

export interface EnvironmentIdentity {
  /** It survives moves, failovers and the recovery of a lost SQL store. A reset gives a new one. */
  readonly id: string;
  /** For idempotency keys. Null if an earlier release has begun the environment, because receivers have stored its keys. */
  readonly keyPart: string | null;
}

/** What a start would find in the config's database. */
export interface Standing {
  readonly doubt: Doubt | null;
  /** The record or the offset is another place's, as in a copy. `identity` is then not this database's own. */
  readonly isElsewhere: boolean;
  /** The SQL store may be that other place's too, so nothing may be removed from it. */
  readonly isStoreShared: boolean;
  /** Null for a new pipeline. */
  readonly identity: EnvironmentIdentity | null;
}

/** Which environment a pipeline is in. `decide.ts` has the rules, and this class keeps the record. */
export class Environment {
  readonly #around: Surroundings;
  /** Set once the SQL store has given or taken it. */
  #scope: string | null = null;
  #id: Id | null = null;
  /** Until then: the scope of an offset that fits this place, or else one under which nothing is saved. */
  #provisional: Promise<string> | undefined;
  /** The running server that this process has recorded. */
  #server: string | null = null;
  /** The decision of `admit`, which spares the first `enter` its round trips. */
  #admitted: Decision | null = null;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /** The config has no `deadLetters`. */
  get isStoreImplied(): boolean {
    return this.#around.isStoreImplied;
  }

  /** The offset store with the names of all environments. */
  get sharedOffsets(): OffsetStore {
    return this.#around.offsets;
  }

  /** The steps that give a copy progress of its own. They begin in lower case. */
  get separating(): Remedy {
    return separating(this.#around);
  }

  /** Changes nothing. */
  async look(): Promise<Standing> {
    const decision = await this.#decide();
    const { doubt, isElsewhere, here, record, stored, scope } = decision;
    // A database that was recreated at the recorded address has had this store before.
    const isRecreated = doubt?.kind === 'moved' && record.addresses?.includes(here.address) === true;
    const isOfName = isRecreated && (await here.relate(record.seed)) === 'former';
    return {
      doubt,
      isElsewhere,
      isStoreShared: !this.#around.hasOwnStore && isElsewhere && doubt !== null && !isOfName,
      identity: scope === null ? null : identityOf(stored.id ?? idOf(decision, scope)),
    };
  }

  /** For a command while the source is down: whether the config has an address through which the pipeline runs. */
  async hasKnownAddress(): Promise<boolean> {
    const { record } = await this.#read();
    return record?.addresses?.includes(this.#around.database.address) ?? true;
  }

  /** Before a process writes even its status report. It throws only a question, and leaves any failure to `enter`. */
  async admit(): Promise<void> {
    const decision = await this.#decide().catch(() => null);
    if (decision?.doubt) throw decision.doubt.error;
    this.#admitted = decision;
  }

  /** For a process that runs the pipeline: throws the question, or records its address and the running server. */
  async enter(): Promise<void> {
    const decision = this.#admitted ?? (await this.#decide());
    this.#admitted = null;
    const { doubt, here, record, stored } = decision;
    if (doubt !== null) throw doubt.error;
    const known = record.isProvisional === true ? [] : (record.addresses ?? []);
    const isKnown = known.includes(here.address);
    if (stored.id === null || !isKnown || record.server !== here.runningServer) {
      const addresses = isKnown ? known : [...known, here.address].slice(-MAX_ADDRESSES);
      const place = { seed: here.seed, addresses, server: here.runningServer };
      await this.#store(decision, { ...record, ...place, isProvisional: undefined });
    }
    this.#server = here.runningServer;
  }

  /** For a session whose source has connected again. That of a command records nothing. */
  async reached(server: string): Promise<void> {
    if (this.#server !== null && server !== this.#server) await this.enter();
  }

  /** For a claim, because a move may have been confirmed while this process stood by. */
  refuseFenced(offset: SourceIdentity, server: string | undefined): void {
    if (isFenced(offset, this.#around.database.address, server ?? this.#server ?? undefined))
      throw movedAway(this.#around, offset).error;
  }

  /**
   * For `setup`: stores that there is no question, and gives a pipeline of an earlier release its record. It adds no address.
   *
   * @param upgrade precedes the record of a pipeline that must not start without a set-up
   */
  async confirm(upgrade: () => Promise<void>): Promise<void> {
    const decision = await this.#decide();
    const { doubt, record, stored, scope } = decision;
    if (stored.id !== null || (doubt !== null && doubt.awaitsSetup !== true)) return;
    if (doubt !== null) await upgrade();
    if (scope !== null) await this.#store(decision, record);
    else await this.#around.records.write(this.#around.name, { checkedAt: Date.now(), ...record });
  }

  /**
   * Records that the pipeline's database has moved here, and fences the former addresses. The offset comes first, so after a crash the
   * question is asked again. Resolves with false if there was no such question, and throws any other.
   */
  async move(): Promise<boolean> {
    const decision = await this.#decide();
    const { doubt, here, record, candidate } = decision;
    if (doubt === null || doubt.kind === 'unfinished') return false;
    const scope = decision.scope ?? candidate?.scope;
    if (scope === undefined) throw doubt.error;
    await moveOffset(this.#around, decision, scope);
    const place = { seed: here.seed, addresses: [here.address], server: here.runningServer };
    await this.#store({ ...decision, scope }, { ...record, ...place, isProvisional: true });
    return true;
  }

  /** Stores the id if the pipeline has none yet. */
  async identity(): Promise<EnvironmentIdentity> {
    if (this.#id !== null) return identityOf(this.#id);
    const decision = await this.#decide();
    const { doubt, record, scope, stored } = decision;
    if (stored.id !== null) return identityOf(stored.id);
    if (doubt !== null && doubt.kind !== 'unfinished') throw doubt.error;
    if (scope === null) return identityOf(await this.#store(decision, record));
    // `offsets set` works without the store's tables. Any scope but a new one can be found again.
    const id =
      doubt?.awaitsSetup === true ? null : await this.#store(decision, record).catch(unlessTransient);
    return identityOf(id ?? idOf(decision, scope));
  }

  /** That of the offset's name. Empty for a plain name. */
  async scope(): Promise<string> {
    this.#scope ??= (await this.#read()).scope;
    if (this.#scope !== null) return this.#scope;
    return (this.#provisional ??= this.#decide().then(
      ({ scope, here }) => scope ?? derivedScope(here) + (this.#around.records.canStore ? randomPart() : ''),
      (error: unknown) => {
        this.#provisional = undefined;
        throw error;
      },
    ));
  }

  /** Like `scope`, before a write. */
  async scopeToWrite(): Promise<string> {
    if (this.#scope === null) await this.identity();
    return this.scope();
  }

  /** A new pipeline never gets a name without a scope, so this one has run. */
  async hasPlainName(): Promise<boolean> {
    return (await this.scope()) === PLAIN;
  }

  /** For an offset that is missing, or relies on no checkpoint. Another process may have reset the pipeline, which gives it a new id. */
  async recheck(): Promise<void> {
    if (this.#scope === null || !this.#around.records.canStore) return;
    // An owner must be able to write a lost offset again while the SQL store is down.
    const stored = await this.#read().catch((error: unknown) => {
      if (error instanceof StrandlineError) return null;
      throw error;
    });
    if (stored !== null && stored.scope !== this.#scope) this.forget();
  }

  /** To be called when the pipeline's rows in the SQL store have been deleted. */
  forget(): void {
    [this.#scope, this.#id, this.#provisional, this.#server] = [null, null, undefined, null];
  }

  /** The pipeline's latest offset for a database of this name in another cluster, and the steps that bring its SQL store here. */
  async namesake(): Promise<{ readonly name: string; readonly storeAlong: Remedy } | null> {
    const [around, here] = [this.#around, await identify(this.#around)];
    const own = await withFits(
      here,
      await findOffsets(around, here),
      ({ pipeline }) => pipeline === around.name,
    );
    const found = own.find(({ fit }) => fit === 'other cluster');
    if (found === undefined) return null;
    return { name: joinName(around.name, found.scope), storeAlong: bringStoreAlong(around, found.identity) };
  }

  #read(): Promise<Stored> {
    return this.#around.records.read(this.#around.name, () => identify(this.#around));
  }

  async #decide(): Promise<Decision> {
    const decision = await decide(this.#around);
    const { scope, id } = decision.stored;
    if (scope !== null) [this.#scope, this.#id] = [scope, id];
    return decision;
  }

  async #store(decision: Decision, record: EnvironmentRecord): Promise<Id> {
    const [{ name, records }, { here, stored, scope }] = [this.#around, decision];
    await records.write(name, record);
    const random = records.canStore ? randomPart(record.hasPlainKeys) : '';
    const id =
      stored.id ??
      (await (scope === null
        ? records.addId(name, idOf(decision, derivedScope(here) + random))
        : records.setId(name, idOf(decision, scope))));
    [this.#scope, this.#id] = [id.scope, id];
    return id;
  }
}

/** Several environments can have the plain name, each in its own offset store. */
function idOf({ here }: Decision, scope: string): Id {
  return { scope, id: scope === PLAIN ? derivedScope(here) : scope };
}

function identityOf({ id, scope }: Id): EnvironmentIdentity {
  return { id, keyPart: keyPartOf(scope) };
}
