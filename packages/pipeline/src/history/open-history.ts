import {
  OwnershipLostError,
  type HistorySpan,
  type OffsetSeed,
  type Position,
  type SourceStream,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { inLog } from '../support/repair-position.js';
import { LogWriter } from './log-writer.js';
import { OwnedHistory } from './owned-history.js';
import { isFromTable, isSameLog, logSpans, MARK_FIELD, markedSpan, withMark, type Compare } from './spans.js';
import { TableWriter } from './table-writer.js';

/** A claimed history, positioned at the claimed watermark. */
export interface OpenedHistory {
  readonly owned: OwnedHistory;
  readonly writer: LogWriter | TableWriter;
  /** Whether the history reached the watermark already. Otherwise a new span has begun. */
  readonly continues: boolean;
}

/** A claim replaces the offset's identity. This keeps the mark in it, in case the process ends before the history is open. */
export async function seedWithMark(config: PipelineConfig, seed: OffsetSeed): Promise<OffsetSeed> {
  if (config.history === undefined || config.partition !== undefined) return seed;
  const saved = await config.offsets.load(storedAs(config));
  return { ...seed, identity: { ...seed.identity, [MARK_FIELD]: saved?.identity[MARK_FIELD] ?? '' } };
}

/** Fences earlier owners out of the history. Null when the pipeline has none. */
export async function openHistory(
  config: PipelineConfig,
  stream: SourceStream,
): Promise<OpenedHistory | 'fenced' | null> {
  if (config.history === undefined) return null;
  const { store, ...settings } = config.history;
  const fence = { pipeline: storedAs(config), epoch: stream.offset.epoch };
  const state = await store.claim(fence, settings);
  if (state === 'fenced') return state;
  const owned = new OwnedHistory({ store, fence, state }, await store.pendingIds(fence.pipeline), stream);
  try {
    return await position(config, owned, stream);
  } catch (error) {
    if (error instanceof OwnershipLostError) return 'fenced';
    throw error;
  }
}

async function position(
  config: PipelineConfig,
  owned: OwnedHistory,
  stream: SourceStream,
): Promise<OpenedHistory> {
  const { offset } = stream;
  const { watermark } = offset;
  const compare: Compare = (a, b) => stream.compare(a, b);
  const changed = continuesLog(owned.spans, stream, compare)
    ? withMark(owned.spans, inLog(offset), compare).filter((span) => !owned.spans.includes(span))
    : owned.spans.filter(({ obsolete }) => !obsolete).map((span) => ({ ...span, obsolete: true }));
  if (changed.length > 0) await owned.save(changed);

  const found = isFromTable(watermark)
    ? tableSpan(owned.spans, stream)
    : around(owned.spans, watermark, compare);
  const span = found ?? {
    ...owned.newSpan(watermark),
    ...((await isFirstStart(config, owned, stream)) && { since: null }),
  };
  if (found === undefined) await owned.save([span]);
  const writer = isFromTable(watermark)
    ? new TableWriter(owned, span)
    : new LogWriter(owned, watermark, compare);
  return { owned, writer, continues: found !== undefined };
}

/** Whether the positions in the history belong to the log that the stream reads. */
function continuesLog(
  spans: readonly HistorySpan[],
  { identity, offset }: SourceStream,
  compare: Compare,
): boolean {
  const newest = spans.findLast(({ obsolete }) => !obsolete);
  if (newest === undefined || isSameLog(newest.identity, identity, 'same')) return true;
  if (!isSameLog(newest.identity, identity, 'any')) return false;
  return markedSpan(spans, offset) !== undefined || around(spans, offset.watermark, compare) !== undefined;
}

function around(spans: readonly HistorySpan[], at: Position, compare: Compare): HistorySpan | undefined {
  if (isFromTable(at)) return undefined;
  return logSpans(spans, compare).find(
    ({ after, through }) => compare(after, at) <= 0 && compare(at, through) <= 0,
  );
}

/** The span of the snapshot or repair that the offset is in, if an earlier owner has begun it. */
function tableSpan(spans: readonly HistorySpan[], { offset }: SourceStream): HistorySpan | undefined {
  const span = spans.findLast(({ obsolete, after }) => !obsolete && isFromTable(after));
  // An offset that was never committed may begin another snapshot.
  const isSame = offset.revision > 0 || (span?.after === offset.watermark && isFromTable(span.through));
  return isSame ? span : undefined;
}

/** Whether the pipeline has never delivered anything, so that no event precedes its history. */
async function isFirstStart(
  config: PipelineConfig,
  owned: OwnedHistory,
  { offset }: SourceStream,
): Promise<boolean> {
  if (owned.spans.length > 0 || offset.revision > 0) return false;
  return offset.epoch === 1 || (await config.offsets.replaced(owned.fence.pipeline)) === null;
}
