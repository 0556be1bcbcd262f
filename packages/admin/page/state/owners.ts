import type { PipelineResponse } from '@strandline/admin';
import { get } from '../api/client.ts';
import { snapshots, wholePipeline } from './live.ts';
import { usePolled } from './polled.ts';

/** Each pipeline as its owner sees it, if that is within reach. The live stream comes from one process, so the others are polled. */
export function useOwnersSnapshots(): readonly PipelineResponse[] {
  const streamed = snapshots.value ?? [];
  const elsewhere = streamed.filter(({ owned }) => owned === false).map(({ name }) => name);
  const { data, problem } = usePolled(`owners ${elsewhere.join()}`, (signal) => askOwners(elsewhere, signal));
  const polled = problem === null ? data : null;
  return streamed.map((one) => (one.owned === false ? polled?.get(one.name) : undefined) ?? one);
}

async function askOwners(
  names: readonly string[],
  signal: AbortSignal,
): Promise<Map<string, PipelineResponse>> {
  const found = new Map<string, PipelineResponse>();
  for (const name of names) {
    if (found.has(name)) continue;
    const { pipelines } = await get<{ pipelines: readonly PipelineResponse[] }>(
      'pipelines',
      {},
      signal,
      name,
    );
    for (const one of pipelines) if (one.owned === true) found.set(one.name, wholePipeline(one));
  }
  return found;
}
