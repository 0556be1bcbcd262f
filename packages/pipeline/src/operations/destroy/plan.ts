import {
  pasteable,
  readPart,
  type Logger,
  type PipelineResource,
  type RegisteredPipeline,
  type SourceResources,
} from '@strandline/core';
import {
  checkpointsOf,
  configFacts,
  enforce,
  isOfReplay,
  judge,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';
import { mustNotRun } from '../offsets.js';
import { offsetResource, sqlResources } from './stored-state.js';

/** The pipeline begins anew in a database that was recreated or copied, and so keeps its publication. */
export interface Reset {
  /** The handler's client leads to another database, which may be another environment's. */
  readonly keepsInbox: boolean;
  /** The other pipelines that the same command resets. */
  readonly together: readonly string[];
}

/**
 * Everything that the pipeline has left on its servers, in the order of removal. The slot comes first: the server refuses
 * to drop it while it is read. The offset comes last, so that a repeated run can still check the source's identity.
 */
export async function planRemoval(
  context: OperationsContext,
  config: PipelineConfig,
  reset?: Reset,
): Promise<PipelineResource[]> {
  const { name, signal, log } = context;
  const { offsets, partitioned, source, environment } = config;
  // Stores that follow from the URL are this environment's own, even if their contents were copied from another.
  const isCertain = reset !== undefined && environment?.hasOwnStore === true;
  if (environment?.hasOwnStore === false) await context.identity.check();
  else await context.identity.checkEnvironment(isCertain ? 'take over' : 'start');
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
  // A deleted topic has no partitions to ask for; those that were ever read are among the offsets.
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
  // An inbox with a name may also have the records of a pipeline that continues, which would then repeat effects after a crash.
  const owners = reset && (await checkpointsOf(config)?.list());
  const clearsShared =
    reset !== undefined &&
    (owners ?? []).every(({ pipeline }) => pipeline === name || reset.together.includes(pipeline));
  // An inbox's records must go too, or a new pipeline of this name would skip their events.
  await config.code.load({ pipeline: name, signal, log });
  signal.throwIfAborted();
  for (const handler of reset?.keepsInbox === true ? [] : config.code.parts) {
    const records = (await handler.resources?.(handlerNames.filter((one) => !foreignNames.has(one)))) ?? [];
    resources.push(...records.map((one) => (clearsShared ? { ...one, shared: undefined } : one)));
  }
  resources.push(...(await sqlResources(config, [...names, ...removedReplays.flatMap((one) => one.stored)])));
  // The SQL store has the scope of these names, and its rows are removed before them.
  const pinned = (some: readonly string[]): Promise<string[]> =>
    Promise.all(some.map(async (one) => (await environment?.pinnedName(one)) ?? one));
  const kept = await whyKept(config, log);
  for (const { name: replay, stored, shared } of replays) {
    const resource = await offsetResource(offsets, `replay ${replay}`, await pinned(stored));
    if (resource !== null) resources.push({ ...resource, shared: shared ?? kept });
  }
  const state = await offsetResource(offsets, `pipeline ${name}`, await pinned(names));
  if (state !== null) resources.push({ ...state, shared: kept });
  // Several handlers can have one inbox.
  return [...new Map(resources.map((resource) => [resource.name, resource])).values()];
}

/** Undefined if the offset may be erased. */
async function whyKept(config: PipelineConfig, log: Logger): Promise<string | undefined> {
  const objections = await judge('erase', {
    config: () => configFacts(config),
    savedElsewhere: () => config.environment?.savedElsewhere() ?? null,
  });
  const refusal = objections.find(({ refuses }) => refuses);
  if (refusal === undefined) enforce(objections, log);
  return refusal && `${refusal.problem} ${pasteable(refusal, config.name).remedy}`;
}

interface SavedReplay {
  readonly name: string;
  /** The names of its offsets: one for each partition. */
  readonly stored: readonly string[];
  readonly shared: string | undefined;
}

/** A replay's offset names its log but not its pipeline. Where several pipelines read that log, its name decides. */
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

function nameOf({ pipeline }: RegisteredPipeline): string {
  return readPart(pipeline)?.pipeline ?? pipeline;
}

function isReplay({ offset }: RegisteredPipeline): boolean {
  return isOfReplay(offset.identity);
}
