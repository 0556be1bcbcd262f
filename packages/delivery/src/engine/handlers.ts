import { isUndeliverable, type HandlerContext, type Logger, type OutboxEvent } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';
import { parkedError } from '../support/undeliverable.js';

/**
 * The result of a handler call that does not count: its events are requeued and no attempt is spent. Used when ownership
 * was lost or the key was held just before the call, and when another event ended the worker thread.
 */
export const NOT_CALLED = Symbol('not called');

/** A handler of single events or of batches, as the engine calls it. `config.batch` decides which it receives. */
export type AnyHandler = (input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext) => unknown;

/** Calls the handler with some of the events of its input, unless there are none. */
export function handleOnly(
  handle: AnyHandler,
  events: readonly OutboxEvent[],
  [input, ctx]: Parameters<AnyHandler>,
): unknown {
  return events.length === 0 ? undefined : handle('key' in input ? input : events, ctx);
}

/** Makes an undeliverable event fail instead of reaching the handler. Such an event is always alone in its call. */
export function refusingUndeliverable(handle: AnyHandler): AnyHandler {
  return (input, ctx) => {
    const event = 'key' in input ? input : input[0];
    if (event !== undefined && isUndeliverable(event)) throw parkedError(event);
    return handle(input, ctx);
  };
}

/** Loads the handlers and opens their resources, such as threads. Idempotent. */
export async function openHandlers(config: PipelineConfig, log: Logger, signal: AbortSignal): Promise<void> {
  const { name: pipeline, code, origin } = config;
  if (code.current === null) await code.load({ pipeline, log, signal });
  const request = { pipeline, log, signal };
  await Promise.all(code.parts.map(async (part) => origin.run(() => part.open?.(request))));
}

/** Never rejects: a fault in user code must not keep the stores open. */
export async function closeHandlers(
  { code, origin, drainTimeout }: PipelineConfig,
  log: Logger,
): Promise<void> {
  for (const part of [...code.parts, { close: () => code.close(drainTimeout) }]) {
    try {
      await origin.run(() => part.close?.());
    } catch (error) {
      log.warn({ err: errorFields(error) }, 'a handler failed to close');
    }
  }
}
