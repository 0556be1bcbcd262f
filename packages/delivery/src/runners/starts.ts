/** What one process knows about the starts of its pipelines. It may have loaded several copies of this package. */
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Unlike a global, environment data reaches the threads in which handler modules are loaded. */
const RESERVED = 'strandline.reserved';
const STARTED: unique symbol = Symbol.for('strandline.started');

/** The method with which the CLI checks a pipeline before a command. It is not public. */
export const CHECK_ENVIRONMENT: unique symbol = Symbol.for('strandline.checkEnvironment');

/** Where a pipeline's partitioned source and its SQL store are, for a command to print. They have no credentials. */
export const ADDRESSES: unique symbol = Symbol.for('strandline.addresses');

interface Started {
  readonly name: string;
  readonly signal: AbortSignal;
}

/**
 * Makes `start()` do nothing for these pipelines. A command's config or handler may boot the application, whose start hook
 * would otherwise take the pipeline over.
 */
export function reserveForCommand(names: readonly string[] | 'all'): void {
  setEnvironmentData(RESERVED, names);
}

export function isReserved(name: string): boolean {
  const names = getEnvironmentData(RESERVED) as readonly string[] | 'all' | undefined;
  return names === 'all' || names?.includes(name) === true;
}

/** The pipelines that have been started and not closed. */
export function startedPipelines(): Set<Started> {
  return ((globalThis as { [STARTED]?: Set<Started> })[STARTED] ??= new Set());
}

/** Whether another pipeline of this name runs in this process, and has not been told to stop. */
export function hasTwin(pipeline: Started): boolean {
  return [...startedPipelines()].some(
    (other) => other !== pipeline && other.name === pipeline.name && !other.signal.aborted,
  );
}
