import { FaultError } from '../readers/check.js';
import { defineProjection, type ProjectionSettings } from './define.js';
import { isReplayed } from './rows.js';

export interface KeyReplayResult {
  readonly keys: number;
  readonly events: number;
  /** Milliseconds. */
  readonly duration: number;
  /** The ordinal that was replayed last, by key. */
  readonly lastOrdinals: Uint32Array;
}

/**
 * Rebuilds every tenth key through the live handler, and calls `ready` when the first one begins. Throws unless each has one
 * hook call and then its events in order.
 */
export async function replayKeys(settings: ProjectionSettings, ready: () => void): Promise<KeyReplayResult> {
  const lastOrdinals = new Uint32Array(settings.keys);
  const keys = [...lastOrdinals.keys()].filter(isReplayed).map(String);
  const begun = new Set<number>();
  const faults: string[] = [];
  const see = (key: number, ordinal: number): void => {
    if (!isReplayed(key) || !begun.has(key) || ordinal !== (lastOrdinals[key] ?? 0) + 1)
      faults.push(`row ${String(ordinal)} of key ${String(key)} was unexpected`);
    lastOrdinals[key] = ordinal;
  };
  await using pipeline = defineProjection(settings, see, {
    onReplayStart({ key }) {
      if (begun.has(Number(key))) faults.push(`key ${String(key)} began twice`);
      begun.add(Number(key));
      if (begun.size === 1) ready();
    },
  });
  const startedAt = performance.now();
  const { events } = await (await pipeline.rebuild({ keys })).finished;
  if (begun.size !== keys.length) faults.push(`${String(begun.size)} of ${String(keys.length)} keys began`);
  if (faults.length > 0) throw new FaultError(`The replay: ${faults.slice(0, 3).join('; ')}.`);
  return { keys: begun.size, events, duration: performance.now() - startedAt, lastOrdinals };
}

/** Replays all keys through the same handler. */
export async function replayAll(
  settings: ProjectionSettings,
): Promise<Pick<KeyReplayResult, 'events' | 'duration'>> {
  const lastOrdinals = new Uint32Array(settings.keys);
  let swaps = 0;
  const see = (key: number, ordinal: number): void => {
    if (ordinal !== (lastOrdinals[key] ?? 0) + 1) swaps += 1;
    lastOrdinals[key] = ordinal;
  };
  await using pipeline = defineProjection(settings, see);
  const startedAt = performance.now();
  const { events } = await (await pipeline.replay({ from: 'earliest' })).finished;
  if (swaps > 0) throw new FaultError(`The whole replay has ${String(swaps)} events out of order.`);
  return { events, duration: performance.now() - startedAt };
}
