import { createHash } from 'node:crypto';
import type {
  OperationCheckpoints,
  DatabaseIdentity,
  OffsetStore,
  RegisteredPipeline,
  StoredCheckpoint,
} from '@strandline/core';
import { SCOPE_FIELD } from '../support/progress.js';

/*
 * Several environments may share an offset store, so under `defaults` a stored name has a scope: `orders/shop_dev.3f9a1c0e` is the
 * pipeline `orders` in the database `shop_dev` of one server. The first of these rules that applies gives the scope:
 *
 * 1. The checkpoint was saved for this database, and records a scope. That keeps it through a MySQL failover.
 * 2. The offset under the plain name was saved for this database. Or there is none, and this database's checkpoint records no scope. The
 *    pipeline is then older than its `defaults`, and keeps the plain name, which processes without the option use too.
 * 3. The scope is derived from the names of the database and its server.
 *
 * A copy of production has production's checkpoint, but is another database. It gets a scope by rule 3, which has no offset. That
 * is no first start: the checkpoint stands in for a lost offset, and the source refuses it as another database's.
 */

/** No pipeline or replay has it in its name. */
const SEPARATOR = '/';
const PLAIN = '';

interface Stores {
  /** As they were configured. */
  readonly offsets: OffsetStore;
  readonly checkpoints: OperationCheckpoints | undefined;
  readonly identify: () => Promise<DatabaseIdentity>;
}

/** The names under which one environment keeps its pipelines and replays in the offset store. It writes nothing. */
export class OffsetNames {
  readonly #pipeline: string;
  readonly #stores: Stores;
  readonly #scopes = new Map<string, Promise<string>>();
  /** Other names, of which no store knew. Such a pipeline may yet begin, and without `defaults`. */
  readonly #unknown = new Set<string>();

  constructor(pipeline: string, stores: Stores) {
    this.#pipeline = pipeline;
    this.#stores = stores;
  }

  /** @param name a pipeline or replay, or a name from `list` */
  async stored(name: string): Promise<string> {
    const [bare = name, scope] = name.split(SEPARATOR);
    // `orders#replay` belongs to `orders`.
    return joined(bare, scope ?? (await this.scope(bare.replace(/#.*/, ''))));
  }

  /** Empty for a plain name. */
  scope(name: string): Promise<string> {
    const scope =
      this.#scopes.get(name) ??
      this.#resolve(name).catch((error: unknown) => {
        this.#scopes.delete(name);
        throw error;
      });
    this.#scopes.set(name, scope);
    return scope;
  }

  /**
   * Divides the store's offsets. `elsewhere` has this pipeline's in other environments. `here` also keeps the pipelines that only
   * other databases have, with their scopes: on MySQL they may read this outbox, and pruning judges that by their identities.
   */
  async list(): Promise<Record<'here' | 'elsewhere', RegisteredPipeline[]>> {
    for (const name of this.#unknown) this.#scopes.delete(name);
    this.#unknown.clear();
    const own = new Map<string, RegisteredPipeline>();
    const foreign: (RegisteredPipeline & { readonly bare: string })[] = [];
    for (const { pipeline, offset } of await this.#stores.offsets.list()) {
      const [bare = pipeline, scope = PLAIN] = pipeline.split(SEPARATOR);
      if (scope === (await this.scope(bare))) own.set(bare, { pipeline: bare, offset });
      else foreign.push({ bare, pipeline: bare + SEPARATOR + scope, offset });
    }
    const others = foreign.filter(({ bare }) => bare !== this.#pipeline && !own.has(bare));
    return {
      here: [...own.values(), ...others.map(({ pipeline, offset }) => ({ pipeline, offset }))],
      elsewhere: foreign.filter(({ bare }) => bare === this.#pipeline),
    };
  }

  async #resolve(name: string): Promise<string> {
    const { offsets, checkpoints, identify } = this.#stores;
    const database = await identify();
    const checkpoint = (await checkpoints?.load(name, 'any server'))?.checkpoint ?? null;
    const isOwn = checkpoint !== null && (await database.relate(checkpoint)) === 'same';
    if (isOwn && scopeIn(checkpoint) !== PLAIN) return scopeIn(checkpoint);
    // A reset leaves only the offset that it has replaced.
    const plain = (await offsets.load(name)) ?? (await offsets.replaced(name))?.offset ?? null;
    if (plain === null ? isOwn : (await database.relate(plain)) === 'same') return PLAIN;
    if (name !== this.#pipeline && plain === null) {
      this.#unknown.add(name);
      return this.scope(this.#pipeline);
    }
    const hash = createHash('sha256').update(`${database.server} ${database.name}`).digest('hex');
    return `${database.name.replaceAll(/[^\w-]/g, '_')}.${hash.slice(0, 8)}`;
  }
}

function scopeIn({ identity }: StoredCheckpoint): string {
  return identity[SCOPE_FIELD] ?? PLAIN;
}

function joined(name: string, scope: string): string {
  return scope === PLAIN ? name : name + SEPARATOR + scope;
}
