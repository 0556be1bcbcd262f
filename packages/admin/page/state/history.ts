import { signal } from '@preact/signals';
import type { Sample } from '@strandline/admin';
import { get, pipelinePath } from '../api/client.ts';

/** 15 minutes, as on the server. */
const MAX_SAMPLES = 900;

/** The recent samples of each pipeline, oldest first. */
export const histories = signal<ReadonlyMap<string, readonly Sample[]>>(new Map());

/** Adds the samples that are not known yet. They may fill a gap, from the time in which the stream came from another process. */
export function addSamples(pipeline: string, samples: readonly Sample[]): void {
  const known = histories.value.get(pipeline) ?? [];
  const times = new Set(known.map(({ at }) => at));
  const added = samples.filter(({ at }) => !times.has(at));
  if (added.length === 0) return;
  const kept = [...known, ...added].sort((a, b) => a.at - b.at).slice(-MAX_SAMPLES);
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
