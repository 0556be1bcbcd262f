import type { Attributes, Tracer } from '@opentelemetry/api';
import type { OutboxEvent } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { TracingError } from './errors.js';

export interface TracingOptions {
  /** The pipelines to trace. Default: all pipelines in the process. */
  readonly pipelines?: readonly Pipeline[];
  /** The tracer to use. Default: the one named `strandline` from the registered provider. */
  readonly tracer?: Tracer;
  /**
   * The share of events to trace, from 0 to 1. Default 1. It is applied at the first attempt, before a span is created,
   * so it costs less than an SDK sampler, which can drop more.
   */
  readonly ratio?: number;
  /**
   * How an event's span relates to the producer's trace (`traceparent` in the event's headers, or a mapped column of
   * that name). `link` (default) starts a new trace with a link to it. `parent` continues it, and follows its sampling
   * decision instead of `ratio`. Batches always use links.
   */
  readonly producer?: 'link' | 'parent';
  /**
   * Also drops the handler's own spans when its event is not traced. Otherwise each of them starts a new trace,
   * subject to the SDK's sampler. Costs about a third of a microsecond per untraced call.
   */
  readonly suppress?: boolean;
  /** Returns additional span attributes, such as the key. Whatever it returns is exported. */
  attributes?(event: OutboxEvent): Attributes;
  /**
   * The maximum number of open spans for events that are waiting for a retry. Default 1,000. Beyond that, the oldest
   * span ends early with the outcome `retry`, and the later attempts of its event are not traced.
   */
  readonly waiting?: number;
}

export interface TracingConfig {
  readonly pipelines: ReadonlySet<string> | null;
  readonly tracer: Tracer | undefined;
  readonly ratio: number;
  readonly producer: 'link' | 'parent';
  readonly suppress: boolean;
  readonly attributes: ((event: OutboxEvent) => Attributes) | undefined;
  readonly waiting: number;
}

const schema = z.strictObject({
  pipelines: z
    .array(z.custom<Pipeline>(isNamed, 'must be a pipeline returned by definePipeline({ … })'))
    .optional(),
  tracer: z
    .custom<Tracer>((value) => hasMethod(value, 'startSpan'), 'must be an OpenTelemetry Tracer')
    .optional(),
  ratio: z.number().min(0).max(1).default(1),
  producer: z.enum(['link', 'parent']).default('link'),
  suppress: z.boolean().default(false),
  attributes: z
    .custom<(event: OutboxEvent) => Attributes>((value) => typeof value === 'function', 'must be a function')
    .optional(),
  waiting: z.number().int().min(0).default(1_000),
});

/** Throws `TRACING_CONFIG` with field, value and rule. */
export function parseTracingOptions(options: TracingOptions): TracingConfig {
  const parsed = parseConfig(
    'tracing',
    schema,
    options,
    (problem) => new TracingError('TRACING_CONFIG', problem, 'Correct the options of tracing({ … }).'),
  );
  const { pipelines, tracer, ...rest } = parsed;
  const names = pipelines === undefined ? null : new Set(pipelines.map(({ name }) => name));
  const attributes = options.attributes?.bind(options);
  return Object.freeze({ ...rest, attributes, tracer, pipelines: names });
}

function isNamed(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && typeof (value as { name?: unknown }).name === 'string'
  );
}

function hasMethod(value: unknown, name: string): boolean {
  return (
    typeof value === 'object' &&
    value !== null &&
    typeof (value as Record<string, unknown>)[name] === 'function'
  );
}
