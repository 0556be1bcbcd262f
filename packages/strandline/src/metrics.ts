/** `strandline/metrics`: apart from `strandline`, so that who takes no metrics loads no library for them. */
import './bundle-require.js';

export {
  type MetricsError,
  openTelemetryMetrics,
  prometheusMetrics,
  type OpenTelemetryMetrics,
  type OpenTelemetryMetricsOptions,
  type PrometheusMetrics,
  type PrometheusMetricsOptions,
} from '@strandline/telemetry/metrics';
