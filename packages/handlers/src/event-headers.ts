import { readableHeadersOf, type OutboxEvent } from '@strandline/core';
import { stringifyJson } from '@strandline/outbox';
import { validTrace, type TraceContext } from '@strandline/outbox/internal/trace';

/** The trace in which the event was written, from its headers or its mapped columns. */
export function producerTrace(event: OutboxEvent): TraceContext | null {
  return validTrace(readableHeadersOf(event)) ?? validTrace(event.columns);
}

/** An event header as text: a string as it is, and any other value as JSON. */
export function headerText(event: OutboxEvent, name: string): string | null {
  const headers = readableHeadersOf(event);
  const value = Object.hasOwn(headers, name) ? (headers[name] ?? null) : null;
  if (value === null || typeof value === 'string') return value;
  if (event.headersText === null) return stringifyJson(value);
  // `event.headers` has rounded long fractions, and lost the spelling of numbers such as 1.10.
  const exact = JSON.parse(event.headersText, (_, found: unknown, { source = '' }: { source?: string }) =>
    typeof found === 'number' ? JSON.rawJSON(source) : found,
  ) as Record<string, unknown>;
  return Object.hasOwn(exact, name) ? JSON.stringify(exact[name]) : null;
}
