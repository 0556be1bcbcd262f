import {
  changeControls,
  halfRebuiltOf,
  replayHolds,
  withHalfRebuilt,
  type PipelineConfig,
} from '@strandline/delivery';
import type { ReplayRequest } from '../request/options.js';

type Config = Pick<PipelineConfig, 'name' | 'offsets'>;

/** Null for the live handler. Undefined for another function, whose projection has no name to mark. */
function handlerOf({ isLive, handlerName }: ReplayRequest): string | null | undefined {
  return isLive ? null : handlerName === '' ? undefined : handlerName;
}

/** Whether the run replaces the live projection of its keys, which then has no erased event. */
export function rebuildsLive({ mode, isLive, dryRun }: ReplayRequest): boolean {
  return mode === 'rebuild' && isLive && !dryRun;
}

/** @param key undefined for all keys */
export async function markHalfRebuilt(
  { name, offsets }: Config,
  request: ReplayRequest,
  key: string | undefined,
): Promise<void> {
  const handler = handlerOf(request);
  if (handler === undefined) return;
  await changeControls(offsets.controls, name, ({ paused, held }) => ({
    paused,
    held: withHalfRebuilt(held, [{ key: key ?? null, handler }]),
  }));
}

/**
 * Removes the marks of the keys that a rebuild has finished. Call it before they are released. A key that it no longer holds
 * keeps its mark, because live events may have come between the rebuilt ones, or another rebuild may have cleared it.
 *
 * @param isRebuilt is given null for the mark of all keys
 */
export async function unmarkRebuilt(
  { name, offsets }: Config,
  request: ReplayRequest,
  isRebuilt: (key: string | null) => boolean,
): Promise<void> {
  const handler = handlerOf(request);
  if (request.mode === 'replay' || request.dryRun || handler === undefined) return;
  await changeControls(offsets.controls, name, ({ paused, held }) => {
    const own = new Set(
      replayHolds({ held }).flatMap(({ replay, key = null }) => (replay === request.name ? [key] : [])),
    );
    const isOurs = (key: string | null): boolean => !request.isLive || own.has(key) || own.has(null);
    const rest = held.filter((entry) => {
      const mark = halfRebuiltOf(entry);
      return mark?.handler !== handler || !isRebuilt(mark.key) || !isOurs(mark.key);
    });
    return rest.length < held.length ? { paused, held: rest } : null;
  });
}
