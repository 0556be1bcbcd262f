import {
  compareIdentities,
  type LogReaderRequest,
  type LogRelation,
  type OffsetChange,
  type OffsetSeed,
  type PositionRange,
  type Source,
  type SourceIdentity,
} from '@strandline/core';
import { isLogPosition, repairOf } from '../support/position.js';

/** Whether the identities prove that the logs differ. */
export function isOtherLog(a: SourceIdentity, b: SourceIdentity): boolean {
  return compareIdentities(a, b, 'log') === 'other';
}

/** @param servers whether the server must be the same too. With GTIDs, another one can continue the log. */
export function isSameLog(a: SourceIdentity, b: SourceIdentity, servers: 'same' | 'any'): boolean {
  return compareIdentities(a, b, 'log', ...(servers === 'same' ? (['server'] as const) : [])) === 'same';
}

/** How the source's log relates to the one that a position was saved for. */
export async function relationTo(
  source: Source,
  request: Omit<LogReaderRequest, 'from'>,
  { identity, watermark }: OffsetSeed,
  current: SourceIdentity,
): Promise<LogRelation> {
  const recovery = await source.recovery?.(request);
  const seed = { identity, watermark: repairOf(watermark)?.log ?? watermark };
  return (
    (await recovery?.relate?.(seed)) ?? { kind: isSameLog(identity, current, 'any') ? 'same' : 'unrelated' }
  );
}

/** False after a failover. It saves asking the source in the usual case. */
export function isSameServer(a: SourceIdentity, b: SourceIdentity): boolean {
  return compareIdentities(a, b, 'log', 'server', 'timeline') === 'same';
}

/** Whether the log no longer has a position: it is another log, or has forked before it, so that new events take its place. */
export async function isDiscarded(
  source: Source,
  request: Omit<LogReaderRequest, 'from'>,
  saved: OffsetSeed,
): Promise<boolean> {
  const state = await source.inspect(request);
  const relation = await relationTo(source, request, saved, state.identity);
  if (relation.kind !== 'forked') return relation.kind === 'unrelated';
  // Postgres reports a fork after every promotion, also one that has discarded nothing.
  const position = repairOf(saved.watermark)?.log ?? saved.watermark;
  return isLogPosition(position) && state.compare(position, relation.at) > 0;
}

/** An offset's settled ranges, or none if the log has discarded their end. */
export async function rangesInLog(
  source: Source,
  request: Omit<LogReaderRequest, 'from'>,
  { identity, completed }: OffsetChange,
): Promise<readonly PositionRange[]> {
  const watermark = completed.at(-1)?.last;
  return watermark === undefined || (await isDiscarded(source, request, { identity, watermark }))
    ? []
    : completed;
}
