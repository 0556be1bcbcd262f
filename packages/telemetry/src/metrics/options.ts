import type { Pipeline } from '@strandline/pipeline';
import type { Meter } from '@opentelemetry/api';
import type { Registry } from '@prometheus-io/client';
import { parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { MetricsError } from './errors.js';

function having<T>(methods: readonly string[], rule: string): z.ZodType<T> {
  return z.custom<T>(
    (value) =>
      typeof value === 'object' &&
      value !== null &&
      methods.every((name) => typeof (value as Record<string, unknown>)[name] === 'function'),
    rule,
  );
}

const pipelines = z
  .array(
    having<Pipeline>(['status', 'totals', 'details'], 'must be a pipeline returned by definePipeline({ … })'),
  )
  .min(1, 'must contain at least one pipeline')
  .refine((list) => new Set(list.map(({ name }) => name)).size === list.length, 'must have unique names');

const prometheusSchema = z.strictObject({
  pipelines,
  registry: having<Registry>(
    ['registerMetric', 'metrics'],
    'must be a prom-client Registry, or one of @prometheus-io/client',
  ).optional(),
});

const openTelemetrySchema = z.strictObject({
  pipelines,
  meter: having<Meter>(
    ['createHistogram', 'createObservableGauge', 'addBatchObservableCallback'],
    'must be an OpenTelemetry Meter',
  ),
});

type PrometheusConfig = Readonly<z.infer<typeof prometheusSchema>>;
type OpenTelemetryConfig = Readonly<z.infer<typeof openTelemetrySchema>>;

/** Throws `METRICS_CONFIG` with field, value and rule. */
export function parsePrometheusOptions(options: unknown): PrometheusConfig {
  return parsed(prometheusSchema, options, 'prometheusMetrics');
}

/** Throws `METRICS_CONFIG` with field, value and rule. */
export function parseOpenTelemetryOptions(options: unknown): OpenTelemetryConfig {
  return parsed(openTelemetrySchema, options, 'openTelemetryMetrics');
}

function parsed<T>(schema: z.ZodType<T>, options: unknown, name: string): Readonly<T> {
  const remedy = `Correct the options of ${name}({ … }).`;
  return Object.freeze(
    parseConfig(name, schema, options, (problem) => new MetricsError('METRICS_CONFIG', problem, remedy)),
  );
}
