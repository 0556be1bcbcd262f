import { setMaxListeners } from 'node:events';
import { Places, type OffsetStore, type Position, type SourceIdentity } from '@strandline/core';
import { Happenings } from '../telemetry/key-history.js';
import { pipelineError, type PipelineError } from '../support/errors.js';
import type { OpenReplayRequest } from './open-replay.js';
import { openWork, type OpenedWork, type OpenWork } from './open-work.js';
import type { LogPlace } from './options.js';
import { findPlace } from './targets.js';
import type { PartParts } from '../runners/part-parts.js';
import type { PartitionedConfig } from '../runners/partitioned-config.js';
import { SharedWindow } from '../engine/shared-window.js';
import { mustBeWhole } from '../partitions/aggregate-log.js';
import { identityIn, wholeOf } from '../partitions/aggregate-position.js';
import { WholeWork } from './partitioned-work.js';

export interface WholeReplayParts {
  readonly config: PartitionedConfig;
  /** Has the bookmarks of the pipeline, each with a position in every partition. */
  readonly offsets: OffsetStore;
  readonly partitions: () => Promise<number>;
}

/** A place, as it is in the partitions that it names; in all of them where it names none. */
interface FoundInParts {
  readonly named: ReadonlyMap<number, Position> | null;
  in(partition: number): LogPlace | 'earliest' | 'now';
}

/**
 * Opens the replay of each partition that is meant: of those that the places name, which a position does and a bookmark does for
 * all that there are. Their offsets are the store's own and not those of the log, since no group reads them.
 */
export function opensWhole({ config, offsets, partitions }: WholeReplayParts): OpenWork {
  const place = async (at: LogPlace | 'earliest' | 'now'): Promise<FoundInParts> => {
    if (typeof at === 'string' || 'time' in at) return { named: null, in: () => at };
    const found = await findPlace(at, { name: config.name, offsets });
    if ('time' in found) return { named: null, in: () => found };
    const named = mustBeWhole(found.position);
    return { named, in: (partition) => placeIn(named, found.identity, partition) };
  };
  return async (replay) => {
    const { request } = replay;
    const [from, to] = [await place(request.from), await place(request.to)];
    const count = await partitions();
    const wanted = Array.from({ length: count }, (_, partition) => partition).filter(
      (partition) => from.named?.has(partition) !== false && to.named?.has(partition) !== false,
    );
    if (wanted.length === 0) throw nothing(count);
    const shared = sharedBy(config);
    // Each partition listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, replay.signal);
    const opened = await openAll(wanted, (partition) => {
      const part: PartParts = { ...shared, partition };
      const source = config.partitioned.partition(partition);
      return openWork({
        config: { ...config, source, partitioned: undefined, part },
        // `from` is never the end, and `to` never the beginning: they were asked for as such.
        request: {
          ...request,
          from: from.in(partition) as OpenReplayRequest['request']['from'],
          to: to.in(partition) as OpenReplayRequest['request']['to'],
        },
        signal: replay.signal,
        log: replay.log.child({ partition }),
      });
    });
    return whole(opened);
  };
}

/** What the parts of one replay share, as those of the pipeline do. */
function sharedBy({ concurrency, window }: PartitionedConfig): Omit<PartParts, 'partition'> {
  return {
    ...{ places: new Places(concurrency), window: new SharedWindow(window), releases: { count: 0 } },
    ...{ happenings: new Happenings(), hasWorked: () => false, changed: () => undefined },
  };
}

async function openAll(
  partitions: readonly number[],
  open: (partition: number) => Promise<OpenedWork>,
): Promise<ReadonlyMap<number, OpenedWork>> {
  const all = await Promise.allSettled(
    partitions.map(async (partition) => [partition, await open(partition)] as const),
  );
  const opened = new Map(all.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])));
  const failed = all.find((one) => one.status === 'rejected');
  if (failed === undefined) return opened;
  for (const { reader } of opened.values()) await reader.close();
  throw failed.reason;
}

function whole(parts: ReadonlyMap<number, OpenedWork>): OpenedWork {
  const places = (of: (part: OpenedWork) => Position): Position =>
    wholeOf(new Map([...parts].map(([partition, part]) => [partition, of(part)])));
  return {
    range: { after: places(({ range }) => range.after), until: places(({ range }) => range.until) },
    start: places(({ start }) => start),
    isNew: [...parts.values()].every(({ isNew }) => isNew),
    reader: {
      bytesBetween: (a, b) => bytesBetween(parts, a, b),
      close: async () => {
        for (const { reader } of parts.values()) await reader.close();
      },
    },
    work: (tally) =>
      new WholeWork(new Map([...parts].map(([partition, part]) => [partition, part.work(tally)]))),
  };
}

function bytesBetween(parts: ReadonlyMap<number, OpenedWork>, a: Position, b: Position): number | null {
  const [first, second] = [mustBeWhole(a), mustBeWhole(b)];
  let all = 0;
  for (const [partition, { reader }] of parts) {
    const [one, other] = [first.get(partition), second.get(partition)];
    const bytes = one === undefined || other === undefined ? null : reader.bytesBetween(one, other);
    if (bytes === null) return null;
    all += bytes;
  }
  return all;
}

function placeIn(
  named: ReadonlyMap<number, Position>,
  identity: SourceIdentity | undefined,
  partition: number,
): LogPlace {
  const position = named.get(partition);
  if (position === undefined) throw new RangeError(`the place names no partition ${String(partition)}`);
  return identity === undefined ? { position } : { position, identity: identityIn(identity, partition) };
}

function nothing(count: number): PipelineError {
  return pipelineError(
    'REPLAY_RANGE',
    `The log has ${String(count)} partitions, and none of them lies between the two places.`,
    'Correct from and to (--from, --to): a position names its partition, such as 3:1042.',
  );
}
