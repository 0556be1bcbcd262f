import { signal } from '@preact/signals';
import type { PipelineResponse } from '@strandline/admin';
import { get, open, readEvents } from '../api/client.ts';
import { problemFrom, type Problem } from '../api/problem.ts';
import { addSamples } from './history.ts';
import { tokenRequired } from '../browser/settings.ts';

export type Connection = 'connecting' | 'live' | 'lost';

/** The newest snapshot of each pipeline. Null until the first one arrives. */
export const snapshots = signal<readonly PipelineResponse[] | null>(null);
export const connection = signal<Connection>('connecting');
/** The error that interrupted the live stream. */
export const connectionError = signal<Problem | null>(null);
export const readOnly = signal(false);
/**
 * When the newest snapshot arrived, by the browser's clock. Relative times use it, so they update with each snapshot.
 */
export const now = signal(Date.now());

/** Milliseconds before reconnecting, and without a snapshot before the stream counts as lost. */
const RECONNECT_DELAY = 1_000;
const SILENCE_TIMEOUT = 5_000;

interface Snapshot {
  readonly pipelines: readonly PipelineResponse[];
}

/** Reads the live stream, and reconnects, for as long as the page is open. */
export async function follow(): Promise<never> {
  for (;;) {
    try {
      await followOnce();
    } catch (error) {
      const problem = problemFrom(error);
      connectionError.value = problem;
      if (problem.code === 'ADMIN_TOKEN') tokenRequired.value = true;
    }
    connection.value = 'lost';
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY));
    while (tokenRequired.value) await untilTokenIsGiven();
  }
}

async function followOnce(): Promise<void> {
  const silent = new AbortController();
  let watch: ReturnType<typeof setTimeout> | undefined;
  const listen = (): void => {
    clearTimeout(watch);
    watch = setTimeout(() => {
      silent.abort();
    }, SILENCE_TIMEOUT);
  };
  listen();
  try {
    readOnly.value = (await get<{ readOnly: boolean }>('pipelines', {}, silent.signal)).readOnly;
    const { body } = await open('live', silent.signal);
    if (body === null) return;
    await readEvents(body, (data) => {
      listen();
      applySnapshot(JSON.parse(data) as Snapshot);
    });
  } finally {
    clearTimeout(watch);
  }
}

function applySnapshot({ pipelines }: Snapshot): void {
  now.value = Date.now();
  // The page shows the whole pipeline, whichever process answers.
  snapshots.value = pipelines.map((each) => ({ ...each, look: each.report?.look ?? each.look }));
  connection.value = 'live';
  connectionError.value = null;
  for (const { name, sample } of pipelines) if (sample !== null) addSamples(name, [sample]);
}

function untilTokenIsGiven(): Promise<void> {
  return new Promise((resolve) => {
    const end = tokenRequired.subscribe((required) => {
      if (required) return;
      resolve();
      queueMicrotask(() => {
        end();
      });
    });
  });
}
