import {
  parseIdentity,
  type Bookmark,
  type LogReaderRequest,
  type LogStart,
  type LogState,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import { isLogPosition, PipelineError, relationTo, type PipelineConfig } from '@strandline/delivery';
import type { LogTarget } from './options.js';

/** The most bookmarks that an error lists. */
const LISTED_BOOKMARKS = 10;

export type ResolvedTarget =
  | {
      readonly position: Position;
      readonly identity: SourceIdentity | undefined;
      readonly timeWarning?: string | undefined;
    }
  | Extract<LogTarget, { readonly time: string }>;

/** Looks up a bookmark. Throws `REPLAY_BOOKMARK` and the offset store's errors. */
export async function resolveTarget(
  target: LogTarget,
  { name, offsets }: Pick<PipelineConfig, 'name' | 'offsets'>,
): Promise<ResolvedTarget> {
  if ('time' in target) return target;
  if ('position' in target) return { position: target.position, identity: target.identity };
  const bookmark = await offsets.bookmarks.get(name, target.bookmark);
  if (bookmark !== null) return targetOf(bookmark);
  throw noBookmark(name, target.bookmark, await offsets.bookmarks.list(name));
}

/** A bookmark that was created at an uncertain time has the reason in its identity, which every store and release keeps. */
export function targetOf({
  position,
  identity: { timeWarning, ...identity },
  createdAt,
}: Bookmark): Pick<Bookmark, 'position' | 'identity'> & { readonly timeWarning?: string } {
  return {
    position,
    identity: withTakenAt(identity, createdAt),
    ...(timeWarning !== undefined && { timeWarning }),
  };
}

/** Why events that belong after a target may lie before it; undefined if it is exact. */
export function timeWarningAt(target: ResolvedTarget | 'earliest', state: LogState): string | undefined {
  if (target === 'earliest') return undefined;
  return ('time' in target ? state : target).timeWarning;
}

/**
 * Adds to a MySQL identity the time at which a position was taken. A binlog can begin again under the same identity,
 * and that time then shows which generation the position belongs to. The identity of another source is returned
 * unchanged.
 */
export function withTakenAt(identity: SourceIdentity, takenAt: string): SourceIdentity {
  return parseIdentity(identity).kind === 'mysql' ? { ...identity, takenAt } : identity;
}

/** Where a reader starts for a target. A position without an identity is taken to be in the current log. */
export function startOf(target: ResolvedTarget | 'earliest' | 'now', { identity }: LogState): LogStart {
  if (target === 'earliest' || target === 'now') return target;
  if ('time' in target) return { time: target.time };
  return { after: target.position, identity: target.identity ?? identity };
}

/** A canonical form, equal for equal targets. */
export function targetText(target: ResolvedTarget | 'earliest' | 'now'): string {
  if (typeof target === 'string') return target;
  return 'time' in target ? `time:${target.typed ?? target.time}` : `position:${target.position}`;
}

/** Throws the source's error for a position that belongs to another log. */
export async function checkTarget(
  target: ResolvedTarget | 'now',
  state: LogState,
  { source }: Pick<PipelineConfig, 'source'>,
  request: Omit<LogReaderRequest, 'from'>,
): Promise<void> {
  if (target === 'now' || 'time' in target) return;
  const { position, identity = state.identity } = target;
  if (agrees(identity, state.identity)) {
    // The caller has a clearer error for a position past the end.
    if (!isLogPosition(position) || state.compare(position, state.head) > 0) return;
    const relation = await relationTo(source, request, { identity, watermark: position }, state.identity);
    if (relation.kind !== 'unrelated') return;
  }
  const reader = await source.reader({ ...request, from: { after: position, identity } });
  await reader.close();
}

/** A saved identity may have more fields than the log's own: an owner also records how far it has read. */
function agrees(saved: SourceIdentity, current: SourceIdentity): boolean {
  return Object.entries(current).every(([name, value]) => saved[name] === value);
}

export function noBookmark(pipeline: string, name: string, known: readonly Bookmark[]): PipelineError {
  const names = known.slice(0, LISTED_BOOKMARKS).map((bookmark) => bookmark.name);
  const more = known.length > LISTED_BOOKMARKS ? `, and ${String(known.length - LISTED_BOOKMARKS)} more` : '';
  return new PipelineError(
    'REPLAY_BOOKMARK',
    `The pipeline ${pipeline} has no bookmark named ${JSON.stringify(name)}.`,
    names.length === 0
      ? 'It has no bookmarks, and a new one would mark the present. Give a time or a position instead.'
      : `Use one of its bookmarks: ${names.join(', ')}${more}.`,
  );
}
