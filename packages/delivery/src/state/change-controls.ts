import type { Controls, ControlStore, Order } from '@strandline/core';
import { PipelineError } from '../support/errors.js';

export const MAX_ATTEMPTS = 20;

export type ControlState = Pick<Controls, 'paused' | 'held'>;

/** Computes the new state from the controls that were read. Returns null for no change. */
export type Edit = (read: Controls) => ControlState | null;

/** `current` plus the entries of `found` that pass the test. On a conflict, the entry of `current` is kept. */
export function withEntries(
  current: ControlState,
  found: ControlState,
  test: (entry: Order) => boolean,
): ControlState {
  const keys = new Set(current.held.map(({ key }) => key));
  return {
    paused: current.paused ?? (found.paused !== null && test(found.paused) ? found.paused : null),
    held: [...current.held, ...found.held.filter((entry) => !keys.has(entry.key) && test(entry))],
  };
}

/**
 * Changes a pipeline's controls by compare-and-set, and retries after a concurrent change. Returns the resulting
 * controls. Throws `PIPELINE_CONTROLS_MOVED`, and the errors of the edit and the store.
 */
export async function changeControls(store: ControlStore, pipeline: string, edit: Edit): Promise<Controls> {
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
    const read = await store.load(pipeline);
    const by = edit(read);
    if (by === null) return read;
    const changed = await store.change(pipeline, read, by);
    if (changed !== null) return changed;
  }
  throw controlsMoved(pipeline);
}

export function controlsMoved(pipeline: string): Error {
  return new PipelineError(
    'PIPELINE_CONTROLS_MOVED',
    `Cannot update the pause and hold state of the pipeline ${pipeline}: other processes kept changing it.`,
    'Run the command again.',
    { transient: true },
  );
}

/** The members of a session that a change of the controls uses. */
interface ControlledSession {
  readonly controls: { change(edit: Edit): Promise<void> } | null;
}

/** Like `changeControls`, but resolves only once this process's sessions have applied the change. */
export async function editControls(
  store: ControlStore,
  pipeline: string,
  sessions: readonly ControlledSession[],
  edit: Edit,
): Promise<void> {
  const [first = null, ...others] = sessions.map((session) => session.controls);
  if (first === null) await changeControls(store, pipeline, edit);
  else await first.change(edit);
  // An empty change makes the other partitions reload the controls at once.
  await Promise.all(others.map(async (other) => other?.change(() => null)));
}
