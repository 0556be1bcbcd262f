/*
 * A stop does not wait for a call that is known to hang, and the program may then start the pipeline again. If the call ends after
 * all, the new session must not have run its key meanwhile. So this process remembers the call for as long as the drain would have
 * lasted. After that the key continues, as it does after `drainTimeout`.
 */
import { DeferError, eventsIn } from '@strandline/core';
import type { AnyHandler } from '../engine/handlers.js';
import type { RunningCall } from '../engine/in-flight.js';

/** Milliseconds between checks whether such a call has ended. */
const RECHECK = 500;

interface LeftCall {
  readonly pipeline: string;
  readonly key: string;
  readonly context: { readonly hasEnded: boolean };
  /** On the monotonic clock. */
  readonly until: number;
}

let left: readonly LeftCall[] = [];

export function leaveCalls(pipeline: string, calls: Iterable<RunningCall>, until: number): void {
  const added = [...calls].map(({ strand, context }) => ({ pipeline, key: strand.key, context, until }));
  left = [...left.filter(isAwaited), ...added];
}

/** Defers the keys of the calls that an earlier session has left. Without any, it returns the handler itself. */
export function behindLeftCalls(pipeline: string, handle: AnyHandler): AnyHandler {
  left = left.filter(isAwaited);
  const calls = new Map(left.filter((call) => call.pipeline === pipeline).map((call) => [call.key, call]));
  if (calls.size === 0) return handle;
  return (input, ctx) => {
    for (const { key } of eventsIn(input)) if (isAwaited(calls.get(key))) throw new DeferError(RECHECK);
    return handle(input, ctx);
  };
}

function isAwaited(call: LeftCall | undefined): boolean {
  return call !== undefined && !call.context.hasEnded && performance.now() < call.until;
}
