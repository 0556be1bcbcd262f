import type { SourceStatus } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { NOTHING, type PartitionStatus, type PipelineStatus } from './status.js';
import { earliest, foremost, PAUSE_ORDER, SOURCE_ORDER, sumOrNull } from './together.js';
import { wholeOf } from '../partitions/aggregate-position.js';

export type Outside = Pick<PipelineStatus, 'name' | 'state' | 'offsetsReached' | 'notOpened'>;

/** What parts tell of themselves, as one pipeline. @param parts by their partitions, in order */
export function wholeStatus(
  outside: Outside,
  { window, threads }: Pick<PipelineConfig, 'window' | 'threads'>,
  parts: ReadonlyMap<number, PipelineStatus>,
): PipelineStatus {
  const all = [...parts.values()];
  const owned = all.filter((part) => part.owned);
  const sum = (of: (part: PipelineStatus) => number): number => owned.reduce((n, part) => n + of(part), 0);
  const counts = Object.fromEntries(
    Object.keys(NOTHING).map((name) => [name, sum((part) => part[name as keyof typeof NOTHING])]),
  ) as unknown as typeof NOTHING;
  return {
    ...outside,
    ...counts,
    window,
    owned: owned.length > 0,
    notOpened: outside.notOpened ?? all.find(({ notOpened }) => notOpened !== null)?.notOpened ?? null,
    paused: foremost(
      PAUSE_ORDER,
      owned.map(({ paused }) => paused),
    ),
    watermark: placesOf(parts, ({ watermark }) => watermark),
    savedWatermark: placesOf(parts, ({ savedWatermark }) => savedWatermark),
    unsaved: sum(({ unsaved }) => unsaved),
    epoch: all.reduce<number | null>(
      (most, { epoch }) => (epoch === null ? most : Math.max(most ?? 0, epoch)),
      null,
    ),
    offsetsAvailable: owned.every(({ offsetsAvailable }) => offsetsAvailable),
    source: sourceOf(owned),
    stuckTurns: owned.flatMap(({ stuckTurns }) => stuckTurns).sort((a, b) => b.age - a.age),
    releasing: owned.flatMap(({ releasing }) => releasing),
    fullKeys: owned.flatMap(({ fullKeys }) => fullKeys),
    lettersAvailable: owned.every(({ lettersAvailable }) => lettersAvailable),
    suspecting: owned.some(({ suspecting }) => suspecting),
    prune: null,
    // They are the process's, and run what all partitions have.
    threads: threads?.status() ?? null,
    settledBefore: earliest(
      owned.map(({ settledBefore }) => settledBefore),
      'all',
    ),
    oldestCommit: earliest(
      owned.map(({ oldestCommit }) => oldestCommit),
      'some',
    ),
    partitions: [...parts].map(([partition, part]) => partitionStatus(partition, part)),
  };
}

function partitionStatus(partition: number, part: PipelineStatus): PartitionStatus {
  const { state, paused, watermark, savedWatermark, epoch, unsettled, settled, strands, source } = part;
  return { partition, state, paused, watermark, savedWatermark, epoch, unsettled, settled, strands, source };
}

function placesOf(
  parts: ReadonlyMap<number, PipelineStatus>,
  of: (part: PipelineStatus) => string | null,
): string | null {
  const places = new Map<number, string>();
  for (const [partition, part] of parts) {
    const place = of(part);
    if (place !== null) places.set(partition, place);
  }
  return places.size === 0 ? null : wholeOf(places);
}

function sourceOf(parts: readonly PipelineStatus[]): SourceStatus | null {
  const all = parts.flatMap(({ source }) => (source === null ? [] : [source]));
  if (all.length === 0) return null;
  return {
    state:
      foremost(
        SOURCE_ORDER,
        all.map(({ state }) => state),
      ) ?? 'streaming',
    lagBytes: sumOrNull(all.map(({ lagBytes }) => lagBytes)),
    lagEvents: sumOrNull(all.map(({ lagEvents }) => lagEvents)),
    reconnects: all.reduce((sum, { reconnects }) => sum + reconnects, 0),
  };
}
