import { types } from 'node:util';
import { CALL_RECORD } from '../handler/call-record.js';
import { StrandlineError } from '../errors/errors.js';
import type { HandlerContext } from '../handler/handler-context.js';
import { readThrown } from '../errors/thrown.js';
import { followsFrom, isOfMissingValue, isUsers } from './blame.js';
import { trapInherited } from './reads.js';
import { errorOf, report, type MistakeFinding } from './report.js';

const NO_CONTEXT: MistakeFinding = [
  'HANDLER_ARGUMENTS',
  'A wrapper omitted ctx, or copied it.',
  'Pass it on as it is: (event, ctx) => send(event, ctx).',
];

const SPREAD: MistakeFinding = [
  'HANDLER_ARGUMENTS',
  'A wrapper passed { ...event }, which lacks payload, headers, position and transaction.',
  "Pass the event itself. It is this call's own copy, so you can change it: send(Object.assign(event, { type }), ctx).",
];

/** What a wrapper has left out of the arguments. That is no error by itself: a route may need none of it. */
export function lackOf(input: unknown, ctx: object): MistakeFinding | null {
  if (!('retryAfter' in ctx) || CALL_RECORD in ctx !== Object.hasOwn(ctx, CALL_RECORD)) return NO_CONTEXT;
  const event = Object(Array.isArray(input) ? input[0] : input) as object;
  const isWhole = 'payload' in event && 'headers' in event && 'position' in event && 'transaction' in event;
  return isWhole || !('payloadText' in event) ? null : SPREAD;
}

/**
 * Makes a call with incomplete arguments, and names those as the cause if Strandline's own code needs what they lack, or the user's
 * code uses the missing payload. The new error is retried if the original would have been. Any other error passes unchanged, with a
 * warning if it may have that cause.
 */
export async function explaining(
  call: () => Promise<void>,
  input: unknown,
  ctx: HandlerContext,
  lack: MistakeFinding,
): Promise<void> {
  const events = (lack === SPREAD ? [input].flat() : []).map((event) => Object(event) as object);
  const isLacking = (name: string): boolean => events.some((event) => !(name in event));
  const missed = new Set<PropertyKey>();
  // A route would store the missing payload without an error.
  const get = (target: object, name: string | symbol, receiver: unknown): unknown => {
    missed.add(name);
    const error = name === 'payload' ? report(ctx, lack) : null;
    if (error !== null) throw error;
    return Reflect.get(target, name, receiver);
  };
  const watched = events.filter((event) => !('payload' in event || types.isProxy(event)));
  const restores = watched.map((event) => trapInherited(event, { get }));
  try {
    await call();
  } catch (cause) {
    const { code } = readThrown(cause);
    const isInvalid = (code === 'EVENT_PAYLOAD' || code === 'EVENT_PAYLOAD_CHANGED') && isLacking('payload');
    if (!(isInvalid || isOfMissingValue(cause) || (code === 'PIPELINE_BATCH' && isLacking('position'))))
      throw cause;
    report(ctx, lack);
    if (isUsers(cause) && !(missed.has('payload') && followsFrom(cause, 'payload'))) throw cause;
    throw isInvalid ? errorOf(lack, { cause }) : new StrandlineError(...lack, { cause });
  } finally {
    for (const restore of restores) restore();
  }
}
