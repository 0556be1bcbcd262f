import { clearsOnRebuild } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';

/** Ten years, in milliseconds. A history with this retention was meant never to expire. */
const LASTING = 3_650 * 86_400_000;

export const PRUNED_REBUILDS = {
  problem:
    'this pipeline is configured for rebuilds, and pruning ends its rebuilds for good: a rebuild needs every event of its keys',
  remedy:
    "Do not prune this outbox, or first set history: { payloads: true, retention: '36500d' } (docs/guides/cleaning-up.md#pruning-and-rebuilds).",
} as const;

/** Whether the outbox has the only lasting copy of the events that a rebuild needs. False until `load` has supplied the hook. */
export function rebuildsNeedRows({ code, history }: Pick<PipelineConfig, 'code' | 'history'>): boolean {
  if (code.current === null || (history?.payloads === true && history.retention >= LASTING)) return false;
  const { onReplayStart, handle, handlers } = code.current;
  return onReplayStart !== undefined || [handle, ...Object.values(handlers)].some(clearsOnRebuild);
}
