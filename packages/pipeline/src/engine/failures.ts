import type { OutboxEvent, Strand } from '@strandline/core';
import { errorFields } from '../support/error-fields.js';
import { HandlerTimeoutError } from '../support/errors.js';
import { emit } from '../telemetry/channels.js';
import type { TurnContext } from './handler-context.js';
import type { SessionContext } from './session-context.js';

/** The log fields of a failed head. */
export function failureFields({ key, attempt, head }: Strand, error: unknown): object {
  return { key, position: head.event.position, attempt, err: errorFields(error) };
}

/** Reports a call that has exceeded `handlerTimeout`, and aborts its signal. */
export function timeOut(context: SessionContext, event: OutboxEvent, ctx: TurnContext): void {
  const { key, id, position } = event;
  const { handlerTimeout } = context.config;
  const call = { key, id, position, attempt: ctx.attempt };
  context.counters.timeouts += 1;
  emit('strandline:stuck:begin', () => ({ ...context.labels, ...call }));
  context.log.warn(
    { ...call, handlerTimeout },
    'handler takes too long: its signal is aborted, and its key waits until it has ended',
  );
  const error = new HandlerTimeoutError(handlerTimeout);
  context.gate.timedOut(event, ctx, error);
  ctx.abort(error);
}

export function reportTimeoutEnd({ labels }: SessionContext, event: OutboxEvent, ctx: TurnContext): void {
  const { key, id, position } = event;
  emit('strandline:stuck:end', () => ({ ...labels, key, id, position, attempt: ctx.attempt }));
}
