import { signal } from '@preact/signals';
import type { PipelineResponse } from '@strandline/admin';
import { get, openLive, readEvents, type EventStream } from '../api/client.ts';
import { problemFrom, type Problem } from '../api/problem.ts';
import { addSamples } from './history.ts';
import { StreamPlace } from './stream-place.ts';
import { tokenRequired } from '../browser/settings.ts';

export type Connection = 'connecting' | 'live' | 'lost';

/** The newest snapshot of each pipeline. Null until the first one arrives. */
export const snapshots = signal<readonly PipelineResponse[] | null>(null);
/** The pipeline that the page shows. The stream moves to its owner. */
export const shownPipeline = signal<string | null>(null);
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

/** Begins with any process, since each has the owners' reports. */
async function followOnce(): Promise<void> {
  readOnly.value = (await get<{ readOnly: boolean }>('pipelines')).readOnly;
  const place = new StreamPlace();
  let stream = await openLive();
  while (stream !== null) stream = await readUntilMoved(stream, place);
}

/** Reads a stream until it ends, or until a better process has opened another, which is the result. */
async function readUntilMoved(stream: EventStream, place: StreamPlace): Promise<EventStream | null> {
  const ended = new AbortController();
  const end = (): void => {
    ended.abort();
  };
  let watch = setTimeout(end, SILENCE_TIMEOUT);
  let next = null as EventStream | null;
  let isSearching = false;
  const search = async (shown: PipelineResponse): Promise<void> => {
    isSearching = true;
    const found = await place.better(shown).catch(() => null);
    if (ended.signal.aborted) await found?.cancel().catch(() => undefined);
    else if (found !== null) {
      next = found;
      end();
    }
    isSearching = false;
  };
  try {
    await readEvents(stream, ended.signal, (data) => {
      clearTimeout(watch);
      watch = setTimeout(end, SILENCE_TIMEOUT);
      const snapshot = JSON.parse(data) as Snapshot;
      applySnapshot(snapshot);
      const shown = snapshot.pipelines.find(({ name }) => name === shownPipeline.value);
      if (shown !== undefined && !isSearching && !document.hidden) void search(shown);
    });
  } catch (error) {
    if (next === null) throw error;
  } finally {
    clearTimeout(watch);
    end();
  }
  return next;
}

/** The page shows the whole pipeline, whichever process answers. */
export function wholePipeline(snapshot: PipelineResponse): PipelineResponse {
  return { ...snapshot, look: snapshot.report?.look ?? snapshot.look };
}

function applySnapshot({ pipelines }: Snapshot): void {
  now.value = Date.now();
  snapshots.value = pipelines.map(wholePipeline);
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
