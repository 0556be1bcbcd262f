import { invariant, type PipelineOffsets, type PartitionedSource, type Position } from '@strandline/core';
import {
  AggregateReader,
  completeSource,
  identityIn,
  joinPositions,
  mapValues,
  openAll,
  partitionNumbers,
  PipelineError,
  requirePositions,
  sharedLimits,
  type PipelineConfig,
} from '@strandline/delivery';
import { openWork, type OpenedWork, type OpenWork } from './work/open-work.js';
import type { LogTarget } from './request/options.js';
import type { ReplayWork } from './report/replay.js';
import { resolveTarget } from './request/targets.js';

/**
 * Opens a replay of each partition that both ends of the range name. The offsets of these replays go to the configured
 * store and not to the source's, because no consumer group reads them.
 *
 * @param offsets has the pipeline's bookmarks, each with a position in every partition
 */
export function partitionedOpener(source: PartitionedSource, offsets: PipelineOffsets): OpenWork {
  return async ({ config, request, signal, log, sieve }) => {
    const pipeline = { name: config.name, offsets };
    const [from, to] = [await splitTarget(request.from, pipeline), await splitTarget(request.to, pipeline)];
    const count = await source.partitions({ pipeline: config.name, signal, log });
    const wanted = partitionNumbers(count).filter((partition) => from.has(partition) && to.has(partition));
    if (wanted.length === 0) {
      throw new PipelineError(
        'REPLAY_RANGE',
        `The replay range covers none of the log's ${String(count)} partitions.`,
        'Correct from and to (--from, --to): a position names its partition, such as 3:1042.',
      );
    }
    const shared = sharedLimits(config, log);
    const open = (partition: number): Promise<OpenedWork> =>
      openWork({
        config: { ...config, source: completeSource(source.partition(partition)), partition },
        request: { ...request, from: from.in(partition), to: to.in(partition) },
        signal,
        log: log.child({ partition }),
        shared,
        liveOffsets: offsets,
        sieve,
      });
    return aggregate(await openAll(wanted, signal, open, ({ reader }) => reader.close()));
  };
}

/** A position or bookmark applies to the partitions that it names, and any other target to all of them. */
async function splitTarget<End extends 'earliest' | 'now'>(
  target: LogTarget | End,
  pipeline: Pick<PipelineConfig, 'name' | 'offsets'>,
): Promise<{ has(partition: number): boolean; in(partition: number): LogTarget | End }> {
  const found = typeof target === 'string' ? null : await resolveTarget(target, pipeline);
  if (found === null || 'time' in found) return { has: () => true, in: () => target };
  const positions = requirePositions(found.position);
  return {
    has: (partition) => positions.has(partition),
    in: (partition) => {
      const position = positions.get(partition);
      invariant(position !== undefined, 'the target does not name the partition');
      return { position, identity: found.identity && identityIn(found.identity, partition) };
    },
  };
}

function aggregate(partitions: ReadonlyMap<number, OpenedWork>): OpenedWork {
  const joined = (of: (opened: OpenedWork) => Position): Position => joinPositions(mapValues(partitions, of));
  const all = [...partitions.values()];
  return {
    range: { after: joined(({ range }) => range.after), until: joined(({ range }) => range.until) },
    start: joined(({ start }) => start),
    isNew: all.every(({ isNew }) => isNew),
    repeats: all.some(({ repeats }) => repeats),
    omissions: [...new Set(all.flatMap(({ omissions }) => omissions))],
    tableOrder: null,
    reader: new AggregateReader(mapValues(partitions, ({ reader }) => reader)),
    work: (tally) => together(mapValues(partitions, (opened) => opened.work(tally))),
  };
}

/** Runs the replays of several partitions concurrently. It is done when all are, and an error in one stops all. */
function together(works: ReadonlyMap<number, ReplayWork>): ReplayWork {
  const all = [...works.values()];
  const errors: unknown[] = [];
  const stop = (): void => {
    for (const work of all) work.stop();
  };
  const fail = (error: unknown): void => {
    errors.push(error);
    stop();
  };
  return {
    stop,
    async run() {
      await Promise.all(all.map((work) => work.run().catch(fail)));
      if (errors.length > 0) throw errors[0];
    },
    // Called only when all are done: a resumed replay would start over in a partition whose offset was removed.
    async forget() {
      for (const work of all) await work.forget?.();
    },
    get isDone() {
      return all.every(({ isDone }) => isDone);
    },
    get isSaved() {
      return all.every(({ isSaved }) => isSaved === true);
    },
    get position() {
      return joinPositions(mapValues(works, ({ position }) => position));
    },
    get heldKeys() {
      return all.reduce((sum, { heldKeys = 0 }) => sum + heldKeys, 0);
    },
    get insideHandler() {
      return all.some(({ insideHandler }) => insideHandler === true);
    },
  };
}
