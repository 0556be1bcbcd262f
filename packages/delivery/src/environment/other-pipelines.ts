import type { RegisteredPipeline } from '@strandline/core';
import { isOfReplay, recordsOf } from '../support/progress.js';
import type { RecordedEnvironment } from './environment.js';
import { fitOf, placeOf, type Here } from './place.js';
import { SEPARATOR, splitName } from './scope.js';
import { identify, type Surroundings } from './surroundings.js';

/**
 * The offsets of the other pipelines in one environment, for pruning, erasure and `startFrom`. The SQL store gives their scopes. A
 * pipeline with another SQL store is recognized by the place in its offset, and a replay has the scope of this pipeline.
 */
export class OtherPipelines {
  readonly #around: Surroundings;
  readonly #environment: RecordedEnvironment;
  /** By name. Null for a name that the SQL store does not know, and that no listing has shown. */
  readonly #scopes = new Map<string, string | null>();

  constructor(around: Surroundings, environment: RecordedEnvironment) {
    this.#around = around;
    this.#environment = environment;
  }

  /** Null if the name has the scope of this pipeline. */
  async scopeOf(name: string): Promise<string | null> {
    if (!this.#scopes.has(name)) this.#scopes.set(name, await this.#inStore(name));
    return this.#scopes.get(name) ?? null;
  }

  /** The pipeline may have been reset. */
  async recheck(name: string): Promise<void> {
    if ((this.#scopes.get(name) ?? null) === null) return;
    const scope = await this.#inStore(name).catch(() => null);
    if (scope !== null) this.#scopes.set(name, scope);
  }

  /**
   * This environment's offsets have no scope in their names. The list also has the pipelines that the SQL store does not know, since
   * they may read this outbox, which pruning judges by their identities.
   */
  async list(): Promise<RegisteredPipeline[]> {
    const { name, offsets, database } = this.#around;
    const listed = (await offsets.list()).map((one) => ({ ...one, ...splitName(one.pipeline) }));
    const own = await this.#environment.scope();
    this.#scopes.clear();
    // Another address alone does not show another environment, because a reader of this outbox may have its own.
    const foreign = listed
      .filter(({ bare, scope }) => bare === name && scope !== own)
      .flatMap(({ offset }) => recordsOf(offset.identity).ownerAddress ?? [])
      .filter((address) => address !== database.address);
    const [found, known] = [[] as RegisteredPipeline[], new Map([[name, own as string | null]])];
    let here: Here | undefined;
    for (const { bare, scope, offset } of listed) {
      // `destroy` would take another environment's replay for its own.
      if (isOfReplay(offset.identity) && scope === own) found.push({ pipeline: bare, offset });
      if (isOfReplay(offset.identity)) continue;
      if (!known.has(bare)) known.set(bare, await this.scopeOf(bare));
      if (known.get(bare) === scope) found.push({ pipeline: bare, offset });
      if (known.get(bare) !== null) continue;
      const fit = await fitOf((here ??= await identify(this.#around)), placeOf(offset));
      if (fit === 'other server' && foreign.includes(recordsOf(offset.identity).ownerAddress ?? '')) continue;
      const isOwn = ['fits', 'other server'].includes(fit) && this.#scopes.get(bare) === null;
      if (isOwn) this.#scopes.set(bare, scope);
      found.push({ pipeline: isOwn ? bare : bare + SEPARATOR + scope, offset });
    }
    return found;
  }

  async #inStore(name: string): Promise<string | null> {
    const { scope, owner } = await this.#around.records.read(name, () => identify(this.#around));
    // In a copy that was reset, the rows of a replay may still name the original's scope.
    return isOfReplay(owner?.checkpoint?.identity ?? {}) ? null : scope;
  }
}
