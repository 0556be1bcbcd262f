import { callRecordOf, warning, type OutboxEvent, type Strand } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import { HandlerTimeoutError } from '../support/errors.js';
import { problemWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import { hungAfter } from '../telemetry/hung-calls.js';
import type { CallContext } from './handler-context.js';
import type { SessionContext } from './session-context.js';

export function failureFields({ key, attempt, head }: Strand, error: unknown): object {
  return { key, position: head.event.position, attempt, err: errorFields(error) };
}

/** Reports a hung call. If there is a `handlerTimeout`, it has exceeded that, and its signal is aborted. */
export function timeOut(context: SessionContext, event: OutboxEvent, ctx: CallContext): void {
  const { key, id, position } = event;
  const { handlerTimeout } = context.config;
  const call = { key, id, position, attempt: ctx.attempt };
  const runningFor = hungAfter(context.config);
  if (handlerTimeout < Infinity) context.counters.timeouts += 1;
  reportTimeoutBegin(context, event, ctx, runningFor);
  if (handlerTimeout === Infinity) {
    context.log.warn(
      {
        ...call,
        runningFor,
        ...problemWarning(
          'HANDLERS_HUNG',
          'Restart the process if it does not return. Set handlerTimeout to abort such calls.',
        ),
      },
      'handler appears to be hung: its key waits and it counts against concurrency',
    );
    context.gate.hung(ctx);
    return;
  }
  const error = new HandlerTimeoutError(handlerTimeout);
  context.log.warn(
    { ...call, handlerTimeout, ...warning(error.code, error) },
    'handler exceeded handlerTimeout; its signal is aborted, and its key waits until the call ends',
  );
  // A batch that has made progress is too long, and its destination works.
  if (callRecordOf(ctx)?.hasProgress !== true) context.gate.timedOut(event, ctx, error);
  ctx.abort(error);
}

/** @param age milliseconds since the call began */
export function reportTimeoutBegin(
  { config, counters, labels }: SessionContext,
  event: OutboxEvent,
  ctx: CallContext,
  age: number,
): void {
  counters.hung.add(ctx, event, age);
  if (config.handlerTimeout === Infinity) return;
  const { key, id, position } = event;
  emit('strandline:stuck:begin', () => ({ ...labels, key, id, position, attempt: ctx.attempt }));
}

export function reportTimeoutEnd(
  { config, counters, labels }: SessionContext,
  event: OutboxEvent,
  ctx: CallContext,
): void {
  counters.hung.delete(ctx);
  if (config.handlerTimeout === Infinity) return;
  const { key, id, position } = event;
  emit('strandline:stuck:end', () => ({ ...labels, key, id, position, attempt: ctx.attempt }));
}
