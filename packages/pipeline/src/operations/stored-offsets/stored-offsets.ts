import {
  advise,
  compareIdentities,
  parseIdentity,
  strandline,
  type OffsetStore,
  type RegisteredPipeline,
} from '@strandline/core';
import {
  databaseIn,
  isBeingSaved,
  isOfReplay,
  joinName,
  PipelineError,
  recordsOf,
  splitName,
  type OperationsContext,
} from '@strandline/delivery';
import { offsetResource } from '../destroy/stored-state.js';
import { mustNotBeReported } from '../offsets.js';

type Context = Pick<OperationsContext, 'signal'>;

/** One offset of a store. `offsets list --json` prints these objects. */
export interface StoredOffset {
  /** With its scope, such as `orders/shop.3f9a1c0e`. */
  readonly name: string;
  readonly isReplay: boolean;
  readonly database: string | null;
  /** The system identifier on Postgres, the server's UUID or id on MySQL and MariaDB, and the cluster id on Kafka. */
  readonly server: string | null;
  /** The hosts in the URL of its last owner. */
  readonly address: string | null;
  readonly watermark: string;
  readonly savedAt: string;
}

export interface Removal {
  readonly name: string;
  /** Null if only bookmarks or the offset that a reset has replaced are left. */
  readonly offset: StoredOffset | null;
  readonly replays: readonly string[];
}

/** The offsets of all environments in a store, by their stored names. Nothing here connects to a database. */
export class StoredOffsets {
  readonly #store: OffsetStore;
  readonly #context: Context;

  constructor(store: OffsetStore, context: Context) {
    this.#store = store;
    this.#context = context;
  }

  async list(): Promise<StoredOffset[]> {
    return (await this.#store.list()).map(viewOf).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /**
   * Erases a name with its replays. Unlike a reset it leaves no mark, so a database that still has its checkpoint resumes from that.
   * Throws `PIPELINE_NO_OFFSET` or `PIPELINE_RUNNING`.
   *
   * @param review throws to cancel
   */
  async remove(name: string, review: (removal: Removal) => unknown): Promise<Removal> {
    const [store, { signal }] = [this.#store, this.#context];
    const listed = await store.list();
    const own = listed.find(({ pipeline }) => pipeline === name);
    const { bare, scope } = splitName(name);
    const replays = own === undefined ? [] : replaysOf(own, listed);
    const removal = {
      name,
      offset: own ? viewOf(own) : null,
      replays: replays.map(({ pipeline }) => pipeline),
    };
    // A finished replay leaves a mark, which no listing shows.
    const finished = joinName(`${bare}-replay`, scope);
    const marks = listed.some(({ pipeline }) => pipeline === finished) ? [] : [finished];
    // The name itself comes last, so that the command can be repeated after a failure.
    const names = [...removal.replays, ...marks, joinName(`${bare}#replay`, scope), name];
    const resource =
      name !== '' &&
      (await offsetResource(store, name, [name])) &&
      (await offsetResource(store, name, names));
    if (!resource)
      throw new PipelineError(
        'PIPELINE_NO_OFFSET',
        `${store.name} has no offset named ${JSON.stringify(name)}.`,
        advise`Give the whole name, as ${strandline('offsets', 'list')} prints it.`,
      );
    const watched = own === undefined ? [] : [own, ...replays];
    const mustBeUnused = async (waitUnless?: AbortSignal): Promise<void> => {
      // An idle owner in a test saves nothing, but it reports itself in the offset store.
      for (const one of names) await mustNotBeReported(store, one);
      const isSaved = await Promise.all(watched.map((one) => isInUse(store, one, waitUnless)));
      const used = watched[isSaved.indexOf(true)];
      if (used !== undefined)
        throw new PipelineError(
          'PIPELINE_RUNNING',
          `The offset ${used.pipeline} is still being saved. Nothing was removed.`,
          advise`Check the name with ${strandline('offsets', 'list')}. If it is the right one, stop all processes of that environment first.`,
        );
    };
    await mustBeUnused(signal);
    await review(removal);
    // The review may have taken long.
    await mustBeUnused();
    await resource.remove();
    return removal;
  }
}

/** @param waitUnless if given, it waits for the next save of an idle owner */
async function isInUse(
  store: OffsetStore,
  { pipeline, offset }: RegisteredPipeline,
  waitUnless?: AbortSignal,
): Promise<boolean> {
  if (waitUnless !== undefined) return isBeingSaved(() => store.load(pipeline), offset, waitUnless);
  const latest = await store.load(pipeline);
  return (
    latest !== null &&
    (['epoch', 'revision', 'savedAt'] as const).some((part) => latest[part] !== offset[part])
  );
}

/** A replay's offset names its log but not its pipeline. While another pipeline of the scope reads that log, only the default name counts. */
function replaysOf(own: RegisteredPipeline, listed: readonly RegisteredPipeline[]): RegisteredPipeline[] {
  if (isOfReplay(own.offset.identity)) return [];
  const { bare, scope } = splitName(own.pipeline);
  const inScope = listed.filter((one) => one !== own && splitName(one.pipeline).scope === scope);
  const readsSameLog = ({ offset }: RegisteredPipeline): boolean =>
    compareIdentities(offset.identity, own.offset.identity, 'log', 'server', 'slot', 'topic', 'table') ===
    'same';
  const isAlone = !inScope.some((one) => !isOfReplay(one.offset.identity) && readsSameLog(one));
  return inScope.filter(
    (one) =>
      isOfReplay(one.offset.identity) &&
      (splitName(one.pipeline).bare === `${bare}-replay` || (isAlone && readsSameLog(one))),
  );
}

function viewOf({ pipeline: name, offset }: RegisteredPipeline): StoredOffset {
  const { identity, watermark, savedAt } = offset;
  const { system, server, cluster } = parseIdentity(identity);
  return {
    name,
    isReplay: isOfReplay(offset.identity),
    database: databaseIn(identity) ?? null,
    server: system ?? server ?? cluster ?? null,
    address: recordsOf(identity).ownerAddress ?? null,
    watermark,
    savedAt,
  };
}
