import { createTraceState, type SpanContext } from '@opentelemetry/api';
import { readableHeadersOf, type OutboxEvent } from '@strandline/core';
import { spanContextOf, validTrace } from '@strandline/outbox/internal/trace';

/** The trace context of the event's producer. Null if it is absent or malformed. */
export function producerOf(event: OutboxEvent): SpanContext | null {
  const trace = validTrace(readableHeadersOf(event)) ?? validTrace(event.columns);
  // oxlint-disable-next-line typescript/no-deprecated -- its successor is in the SDK, and only the API is a dependency
  return trace && spanContextOf(trace, createTraceState);
}
