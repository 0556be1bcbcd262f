/** `strandline/tracing`: apart from `strandline`, since it needs `@opentelemetry/api`, which who traces has. */
import './bundle-require.js';

export { tracing, type TracingError, type Tracing, type TracingOptions } from '@strandline/telemetry/tracing';
