import {
  advise,
  givingUp,
  pasteable,
  readPart,
  strandline,
  type PipelineResource,
  type RegisteredPipeline,
  type SourceResources,
} from '@strandline/core';
import {
  checkpointsOf,
  isOfReplay,
  joinName,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import { mustNotRun } from '../offsets.js';
import { handlerResources } from './handler-resources.js';
import { offsetResource, sqlResources } from './stored-state.js';

/**
 * The options of `setup --reset`, which removes a pipeline's state so that it begins anew in a database that was
 * recreated or copied. Unlike `destroy`, a reset keeps the publication, because the pipeline will run again.
 */
export interface Reset {
  /** The other pipelines that the same command resets. */
  readonly together: readonly string[];
}

const IN_USE_ELSEWHERE = 'it was saved for another database or server, which may still use it';
const NEVER_RAN = 'the pipeline has not run in this database, so another environment may have recorded them';

/**
 * Lists everything that the pipeline has left on its servers, in the order in which it must be removed:
 *
 * 1. The source's resources. The replication slot comes first because the server refuses to drop a slot that is being
 *    read, so a pipeline that still runs stops the removal before anything is lost.
 * 2. The records in the handlers' inboxes.
 * 3. The rows in the SQL store.
 * 4. The offsets of the pipeline's replays, and last its own. If the removal is interrupted, a second run still has
 *    that offset, with which it checks the source's identity.
 *
 * A resource that another pipeline may use is listed too, with the reason to keep it in `shared`.
 */
export async function planRemoval(
  context: OperationsContext,
  config: PipelineConfig,
  reset?: Reset,
): Promise<PipelineResource[]> {
  const { name, signal, log } = context;
  const { offsetStore: offsets, partitioned, source, environment } = config;
  const standing = await environment?.look();
  if (standing?.isStoreShared === true && standing.doubt !== null) throw standing.doubt.error;
  // A copy has the original's record, and so finds the original's offsets. They stay, and say nothing about this server's slots.
  const kept = standing?.isElsewhere === true ? IN_USE_ELSEWHERE : undefined;
  const isCertain = kept !== undefined || (reset !== undefined && standing !== undefined);
  await mustNotRun(context);
  const registered = await offsets.list();
  const own = registered.filter((one) => nameOf(one) === name);
  const others = registered.filter((one) => nameOf(one) !== name && !isReplay(one));
  const identities = isCertain ? [] : own.map(({ offset }) => offset.identity);
  const found = await (partitioned ?? source).resources?.({
    pipeline: name,
    identities,
    others,
    signal,
    log,
  });
  const replays = replaysOf(name, registered.filter(isReplay), others, found);
  const removedReplays = replays.filter(({ shared }) => shared === undefined);
  // The source cannot list the partitions of a deleted topic. Each partition that was ever read has an offset, so `own`
  // has its name anyway.
  const partitionNames = await context.runner.storedNames().catch(() => []);
  const names = [
    ...new Set([name, ...own.map(({ pipeline }) => pipeline), ...partitionNames, `${name}#replay`]),
  ];

  const resources = (found?.resources ?? []).filter((one) => !(reset && one.name.startsWith('publication ')));
  const handlerNames = [...new Set([name, `${name}-replay`, ...removedReplays.map((one) => one.name)])];
  const foreignNames = new Set([
    ...others.map(nameOf),
    ...replays.flatMap((one) => (one.shared ? [one.name] : [])),
  ]);
  // Several pipelines can share an inbox that has an explicit name. If `orders` is reset while `billing` continues,
  // clearing their inbox would make `billing` repeat effects after a crash. So a reset clears such an inbox only if it
  // resets every pipeline that the SQL store lists.
  const owners = ((await checkpointsOf(config)?.list()) ?? []).map(({ pipeline }) => pipeline);
  const clearsShared =
    reset !== undefined && owners.every((one) => one === name || reset.together.includes(one));
  // The handler has its own connection, which may lead to the database of another environment.
  const isOwn = reset !== undefined || own.length > 0 || owners.some((one) => names.includes(one));
  const ownNames = handlerNames.filter((one) => !foreignNames.has(one));
  const records = await handlerResources(context, config, ownNames, {
    // A copy has the original's identity.
    ...(standing && { environment: standing.isElsewhere ? null : standing.identity }),
    isReset: reset !== undefined,
    clearsShared,
  });
  resources.push(...records.map((one) => (isOwn ? one : { ...one, shared: NEVER_RAN })));
  resources.push(...(await sqlResources(config, [...names, ...removedReplays.flatMap((one) => one.stored)])));
  // An offset's full name includes a scope that is kept in the SQL store. That store's rows are
  // removed before the offsets, so the full names are resolved now.
  const scope = await environment?.scope();
  const pinned = (some: readonly string[]): string[] =>
    some.map((one) => (scope === undefined || one.includes('/') ? one : `${one}/${scope}`));
  for (const { name: replay, stored, shared } of replays) {
    const resource = await offsetResource(offsets, `replay ${replay}`, pinned(stored));
    if (resource !== null) resources.push({ ...resource, shared: shared ?? kept });
  }
  const state = await offsetResource(offsets, `pipeline ${name}`, pinned(names));
  const removal = givingUp(
    advise`Only if that one is gone, run ${strandline('offsets', 'remove', joinName(name, scope ?? ''))}.`,
    'the events that were undelivered there',
  );
  if (state !== null)
    resources.push({ ...state, shared: kept && `${kept}. ${pasteable(removal, name).remedy.slice(0, -1)}` });
  // Several handlers can have one inbox.
  return [...new Map(resources.map((resource) => [resource.name, resource])).values()];
}

interface SavedReplay {
  readonly name: string;
  /** The names of its offsets: one for each partition. */
  readonly stored: readonly string[];
  readonly shared: string | undefined;
}

/**
 * Finds the saved replays that may belong to a pipeline. A replay's offset names the log that it reads, but not its
 * pipeline, so the replay's name decides where several pipelines read that log.
 *
 * Suppose that `orders` is destroyed, and `billing` reads the same log. The replay `orders-replay` is removed, and
 * `billing-replay` is not listed. A replay named `backfill` may belong to either, so it is listed as shared.
 */
function replaysOf(
  pipeline: string,
  replays: readonly RegisteredPipeline[],
  others: readonly RegisteredPipeline[],
  source: SourceResources | undefined,
): SavedReplay[] {
  const readsSameLog = ({ offset }: RegisteredPipeline): boolean =>
    source?.isSameLog(offset.identity) ?? false;
  const neighbours = others.filter(readsSameLog).map(nameOf);
  const isDefault = (name: string): boolean => name === `${pipeline}-replay`;
  const candidates = replays.filter((one) => (source ? readsSameLog(one) : isDefault(nameOf(one))));
  return [...new Set(candidates.map(nameOf))]
    .filter((name) => !neighbours.some((other) => name === `${other}-replay`))
    .map((name) => ({
      name,
      stored: candidates.filter((one) => nameOf(one) === name).map((one) => one.pipeline),
      shared:
        isDefault(name) || neighbours[0] === undefined
          ? undefined
          : `it may belong to the pipeline ${neighbours[0]}`,
    }));
}

/** The name of the pipeline, also for the offset of one of its partitions. */
function nameOf({ pipeline }: RegisteredPipeline): string {
  return readPart(pipeline)?.pipeline ?? pipeline;
}

function isReplay({ offset }: RegisteredPipeline): boolean {
  return isOfReplay(offset.identity);
}
