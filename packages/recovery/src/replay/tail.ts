import { isUndeliverable, type Logger, type OutboxEvent } from '@strandline/core';
import { errorFields, parkedError, validated, type PipelineConfig } from '@strandline/delivery';
import { z } from 'zod';
import { LogSlice, readOptionsOf } from './reading/log-slice.js';
import { filterSchema, startSchema, type EventFilter, type LogTarget } from './request/options.js';
import { resolveTarget, startOf } from './request/targets.js';
import { Erasures } from '../history/erasures.js';

export interface TailOptions extends EventFilter {
  /** Yields the events after this point. `now` (default) yields only new commits. */
  readonly from?: LogTarget | 'earliest' | 'now';
  /** Ends the iteration when it aborts. */
  readonly signal?: AbortSignal;
}

const schema = z.strictObject({
  ...filterSchema,
  from: z.union([z.literal('now'), startSchema]).default('now'),
  signal: z.instanceof(AbortSignal).optional(),
});

/**
 * Yields events in commit order as they arrive. It claims and saves nothing, so it can run beside the log's owner. It
 * ends only when a signal aborts. Throws `REPLAY_CONFIG`, `REPLAY_BOOKMARK` and the source's errors.
 */
export async function* tail(
  options: TailOptions,
  config: PipelineConfig,
  closing: AbortSignal,
  log: Logger,
): AsyncGenerator<OutboxEvent> {
  const remedy = 'Correct the tail options.';
  const { from, key, type, signal: given } = validated(schema, options, 'tail', 'REPLAY_CONFIG', remedy);
  const signal = given === undefined ? closing : AbortSignal.any([closing, given]);
  const isOver = (): boolean => signal.aborted;
  if (isOver()) return;
  const opening = { pipeline: config.name, signal, log };
  const target = typeof from === 'string' ? from : await resolveTarget(from, config);
  const start = startOf(target, await config.source.inspect(opening));
  const reader = await config.source.reader({ ...opening, from: start });
  const close = (): void => {
    void reader.close();
  };
  signal.addEventListener('abort', close, { once: true });
  if (isOver()) close();
  try {
    const narrow = from === 'now' ? undefined : new Erasures(config, reader.identity).without;
    const slice = new LogSlice(reader, { key, type, narrow, ...readOptionsOf(config) }, null);
    for await (const { events } of slice.read()) {
      for (const event of events) {
        if (!isUndeliverable(event)) yield event;
        else log.warn({ err: errorFields(parkedError(event)) }, 'tail leaves out an undeliverable event');
      }
    }
  } catch (error) {
    if (!isOver()) throw error;
  } finally {
    signal.removeEventListener('abort', close);
    await reader.close();
  }
}
