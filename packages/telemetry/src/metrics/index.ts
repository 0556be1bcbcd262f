export { MetricsError } from './errors.js';
export { HISTOGRAMS } from './histograms.js';
export type { Instrument } from './instrument.js';
export { INSTRUMENTS } from './instruments.js';
export {
  openTelemetryMetrics,
  type OpenTelemetryMetrics,
  type OpenTelemetryMetricsOptions,
} from './open-telemetry.js';
export { prometheusMetrics, type PrometheusMetrics, type PrometheusMetricsOptions } from './prometheus.js';
