import { CALL_RECORD } from '../call-record.js';
import { StrandlineError } from '../errors.js';
import type { HandlerContext } from '../handler-context.js';
import { readThrown } from '../thrown.js';
import { report, type Finding } from './report.js';

const NO_CONTEXT: Finding = [
  'HANDLER_ARGUMENTS',
  'A wrapper omitted ctx, or copied it.',
  'Pass it on as it is: (event, ctx) => send(event, ctx).',
];

const SPREAD: Finding = [
  'HANDLER_ARGUMENTS',
  'A wrapper passed { ...event }, which lacks payload, headers, position and transaction.',
  "Pass the event itself. It is this call's own copy, so you can change it: send(Object.assign(event, { type }), ctx).",
];

/** The codes that a missing payload or position leads to. */
const RESULTS = ['EVENT_PAYLOAD', 'PIPELINE_BATCH'];

/** What a wrapper has left out of the arguments. That is no error by itself: a route may need none of it. */
export function lackOf(input: unknown, ctx: object): Finding | null {
  if (!('retryAfter' in ctx) || CALL_RECORD in ctx !== Object.hasOwn(ctx, CALL_RECORD)) return NO_CONTEXT;
  const event = Object(Array.isArray(input) ? input[0] : input) as object;
  const isWhole = 'payload' in event && 'headers' in event && 'position' in event && 'transaction' in event;
  return isWhole || !('payloadText' in event) ? null : SPREAD;
}

/** Makes a call with incomplete arguments, and names those as the cause if it needs what they lack. */
export async function explaining(
  call: () => Promise<void>,
  input: unknown,
  ctx: HandlerContext,
  lack: Finding,
): Promise<void> {
  // A route would store the missing payload without an error.
  const get = (): void => {
    const error = report(ctx, lack);
    if (error !== null) throw error;
  };
  function set(this: object, value: unknown): void {
    Object.defineProperty(this, 'payload', { value, enumerable: true, writable: true });
  }
  for (const event of (lack === SPREAD ? [input].flat() : []) as object[])
    if (!('payload' in event)) Reflect.defineProperty(event, 'payload', { get, set, configurable: true });
  try {
    await call();
  } catch (cause) {
    if (!(cause instanceof TypeError || RESULTS.includes(readThrown(cause).code ?? ''))) throw cause;
    throw report(ctx, lack) ?? new StrandlineError(...lack, { cause });
  }
}
