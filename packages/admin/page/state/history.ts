import { signal } from '@preact/signals';
import type { Sample } from '@strandline/admin';
import { get, pipelinePath } from '../api/client.ts';

/** 15 minutes, as on the server. */
const MAX_SAMPLES = 900;

/** The recent samples of each pipeline, oldest first. */
export const histories = signal<ReadonlyMap<string, readonly Sample[]>>(new Map());

/** Adds the samples that are older or newer than those already known. */
export function addSamples(pipeline: string, samples: readonly Sample[]): void {
  const known = histories.value.get(pipeline) ?? [];
  const last = known.at(-1)?.at ?? 0;
  const newer = samples.filter(({ at }) => at > last);
  const first = known[0]?.at ?? Infinity;
  const older = known.length === 0 ? [] : samples.filter(({ at }) => at < first);
  if (newer.length === 0 && older.length === 0) return;
  const kept = [...older, ...known, ...newer].slice(-MAX_SAMPLES);
  histories.value = new Map(histories.value).set(pipeline, kept);
}

/** Loads the samples from before the page was opened. False if the process that has answered is not the owner. */
export async function loadHistory(pipeline: string): Promise<boolean> {
  const { samples, owned } = await get<{ samples: readonly Sample[]; owned: boolean }>(
    pipelinePath(pipeline, '/history'),
  );
  addSamples(pipeline, samples);
  return owned;
}
