import { StrandlineError, type Offset } from '@strandline/core';
import { loadProgress, type ProgressConfig } from '../checkpoint/progress.js';
import { loadAnyOffset } from '../state/any-offset.js';
import { readInstanceDetails } from '../status/instance-details.js';
import { isRetryable } from '../support/errors.js';
import { nextSave, RECENT } from './being-saved.js';
import type { OffsetComparison } from './facts.js';
import type { Readers } from './judge.js';
import { unavailable, type ReadContext } from './read-stores.js';

/** The facts about the saved offset and the processes that use it. */
export function offsetReaders(config: ProgressConfig, context: ReadContext): Readers {
  return {
    comparison: () => compare(config, context).catch(unavailable),
    async isSourceReached() {
      const reports = await config.offsets.instances.list(config.name).catch(() => []);
      const states = reports.map(({ details }) => readInstanceDetails(details)?.source?.state ?? 'closed');
      return states.some((state) => state !== 'closed' && state !== 'reconnecting');
    },
    async isBeingSaved(read) {
      const found = await read('comparison');
      return 'saved' in found && isBeingSaved(config, found.saved, context.signal);
    },
  };
}

async function compare(config: ProgressConfig, { signal, log }: ReadContext): Promise<OffsetComparison> {
  const { name: pipeline, source, partitioned, deadLetters } = config;
  const first = partitioned?.partition(0) ?? source;
  if (first.compareIdentity === undefined) return { kind: 'none' };
  let saved: Offset | null;
  try {
    saved = await savedOffset(config);
  } catch (cause) {
    // Resetting is the remedy for an offset that cannot be read.
    if (cause instanceof StrandlineError && cause.code === 'OFFSETS_CORRUPT') return { kind: 'none' };
    if (deadLetters === undefined || !isRetryable(cause)) throw cause;
    return { kind: 'offset store down', cause };
  }
  if (saved === null) return { kind: 'none' };
  const request = { pipeline, saved, signal, log };
  try {
    const mismatch = await first.compareIdentity({ ...request, connect: true });
    return mismatch ? { kind: 'mismatch', mismatch, saved } : { kind: 'none' };
  } catch (cause) {
    if (signal.aborted) throw cause;
    const mismatch = await first.compareIdentity({ ...request, connect: false });
    if (mismatch) return { kind: 'mismatch', mismatch, saved };
    if (!isRetryable(cause)) throw cause;
    return { kind: 'source down', cause };
  }
}

async function savedOffset(config: ProgressConfig): Promise<Offset | null> {
  const saved = await loadAnyOffset(config.offsets, config.name);
  // Another database's offset is out of sight, but a copy of that database has its checkpoint.
  return saved ?? (config.environment === undefined ? null : (await loadProgress(config)).offset);
}

async function isBeingSaved(config: ProgressConfig, saved: Offset, signal: AbortSignal): Promise<boolean> {
  const { name, offsets, deadLetters } = config;
  if (deadLetters?.state === undefined || Date.now() - Date.parse(saved.savedAt) > RECENT) return false;
  return (await nextSave(() => loadAnyOffset(offsets, name), saved, signal)) !== null;
}
