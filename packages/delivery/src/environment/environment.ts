import {
  SOURCE_OPERATION,
  StrandlineError,
  type OffsetStore,
  type Remedy,
  type SourceIdentity,
} from '@strandline/core';
import { bringStoreAlong } from '../checkpoint/lost-store.js';
import type { Environment, EnvironmentIdentity, Standing } from '../config/environment-port.js';
import { isFenced } from '../support/fence.js';
import { hadCheckpoint, recordsOf } from '../support/progress.js';
import { decide, isFencedHere, withFits, type Decision } from './decide.js';
import { moveOffset } from './move.js';
import { movedAway, separating } from './questions.js';
import type { EnvironmentRecord, Id, Stored } from './record.js';
import { derivedScope, joinName, keyPartOf, PLAIN, randomPart } from './scope.js';
import { findOffsets, identify, unlessTransient, type Surroundings } from './surroundings.js';

/** Containers may get a new address at each deploy. */
const MAX_ADDRESSES = 20;

/** Keeps the record of a pipeline's environment. `decide.ts` has the rules. */
export class RecordedEnvironment implements Environment {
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
  #entered: Decision | null = null;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  get plainId(): string | undefined {
    return this.#id?.scope === PLAIN ? this.#id.id : undefined;
  }

  get isStoreImplied(): boolean {
    return this.#around.isStoreImplied;
  }

  get sharedOffsets(): OffsetStore {
    return this.#around.offsets;
  }

  get separating(): Remedy {
    return separating(this.#around);
  }

  async look(operation?: AbortSignal): Promise<Standing> {
    const decision = await this.#decide(operation);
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

  async hasKnownAddress(): Promise<boolean> {
    const { record } = await this.#read();
    return record?.addresses?.includes(this.#around.database.address) ?? true;
  }

  async admit(): Promise<void> {
    const decision = await this.#decide().catch(() => null);
    if (decision?.doubt) throw decision.doubt.error;
    this.#admitted = decision;
  }

  async enter(): Promise<void> {
    const decision = this.#admitted ?? (await this.#decide());
    this.#admitted = null;
    const { doubt, here, record, stored } = decision;
    if (doubt !== null) throw doubt.error;
    const isKnown = addressesOf(record).includes(here.address);
    if (stored.id === null || !isKnown || record.server !== here.runningServer) {
      // A process that starts at the same time may have added its own address since the decision.
      const latest = isKnown ? null : (await this.#read()).record;
      const all = new Set([...addressesOf(record), ...addressesOf(latest), here.address]);
      const addresses = [...all].slice(-MAX_ADDRESSES);
      const place = { seed: here.seed, addresses, server: here.runningServer };
      await this.#store(decision, { ...record, ...place, isProvisional: undefined });
    }
    [this.#server, this.#entered] = [here.runningServer, decision];
  }

  async reached(server: string): Promise<void> {
    if (this.#server !== null && server !== this.#server) await this.enter();
  }

  refuseFenced(offset: SourceIdentity, server: string | undefined): void {
    const [{ address }, running] = [this.#around.database, server ?? this.#server ?? undefined];
    if (
      this.#entered === null
        ? isFenced(offset, address, running)
        : isFencedHere(this.#entered, offset, running)
    )
      throw movedAway(this.#around, offset).error;
  }

  async confirm(upgrade: () => Promise<void>): Promise<void> {
    const decision = await this.#decide();
    const { doubt, record, stored, scope } = decision;
    if (stored.id !== null || (doubt !== null && doubt.awaitsSetup !== true)) return;
    if (doubt !== null) await upgrade();
    if (scope !== null) await this.#store(decision, record);
    else await this.#around.records.write(this.#around.name, { checkedAt: Date.now(), ...record });
  }

  async move(): Promise<boolean> {
    const decision = await this.#decide();
    const { doubt, here, record, candidate } = decision;
    if (doubt === null || doubt.kind === 'unfinished') return false;
    const scope = decision.scope ?? candidate?.scope;
    if (scope === undefined) throw doubt.error;
    await moveOffset(this.#around, decision, scope);
    const place = { seed: here.seed, addresses: [here.address], server: here.runningServer };
    // The other pipelines of a database that has come without its SQL store must still ask.
    const alone = candidate && { isAlone: true };
    await this.#store({ ...decision, scope }, { ...record, ...place, ...alone, isProvisional: true });
    return true;
  }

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

  async hasPlainName(): Promise<boolean> {
    return (await this.scope()) === PLAIN;
  }

  async mayHaveRun(name: string): Promise<boolean> {
    const { doubt, stored, offset } = await decide({ ...this.#around, name });
    return doubt !== null || Boolean(stored.owner?.checkpoint) || hadCheckpoint(offset?.identity ?? {});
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

  forget(): void {
    [this.#scope, this.#id, this.#provisional, this.#server] = [null, null, undefined, null];
  }

  async namesake(): Promise<{ readonly name: string; readonly storeAlong: Remedy } | null> {
    const [around, here] = [this.#around, await identify(this.#around)];
    const own = await withFits(
      here,
      await findOffsets(around, here),
      ({ pipeline }) => pipeline === around.name,
    );
    const found = own.find(({ fit }) => fit === 'other cluster');
    if (found === undefined) return null;
    return { name: joinName(around.name, found.scope), storeAlong: bringStoreAlong(around, found) };
  }

  #read(): Promise<Stored> {
    return this.#around.records.read(this.#around.name, () => identify(this.#around));
  }

  async #decide(operation?: AbortSignal): Promise<Decision> {
    const request = { ...this.#around.request, [SOURCE_OPERATION]: operation };
    const decision = await decide({ ...this.#around, request });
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

/** Those through which the pipeline has run. */
function addressesOf(record: EnvironmentRecord | null): readonly string[] {
  return record?.isProvisional === true ? [] : (record?.addresses ?? []);
}

/** Several environments can have the plain name, each in its own offset store. */
function idOf({ here, offset, candidate }: Decision, scope: string): Id {
  const { plainId = derivedScope(here) } = recordsOf((offset ?? candidate)?.identity ?? {});
  return { scope, id: scope === PLAIN ? plainId : scope };
}

function identityOf({ id, scope }: Id): EnvironmentIdentity {
  return { id, keyPart: keyPartOf(scope) };
}
