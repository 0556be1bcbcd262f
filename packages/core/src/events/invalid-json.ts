import { recognizeAcrossCopies } from '../errors/across-copies.js';
import { PermanentError } from '../errors/errors.js';
import type { OutboxEvent } from './event.js';
import { parseWithBigints } from './json-bigints.js';
import { readThrown } from '../errors/thrown.js';

/**
 * An event's payload or headers are not valid JSON. It is permanent, because the text cannot change. It replaces the parser's
 * error, which quotes the text, and remains a `SyntaxError` for handlers that catch one.
 */
export class InvalidJsonError extends SyntaxError {
  static {
    recognizeAcrossCopies(this, 'InvalidJsonError');
  }

  /** The payload or headers are not valid JSON. Not retried. Fix the producer and skip the event, or read `event.payloadText`. */
  readonly code = 'EVENT_JSON';
  readonly remedy: string;

  constructor(id: string, field: 'payload' | 'headers') {
    const remedy = `Correct the producer and skip this event, or have the handler read event.${field}Text without parsing it.`;
    super(`Invalid JSON in the ${field} of event ${JSON.stringify(id)}. ${remedy}`);
    this.remedy = remedy;
  }
}

/** Whether no retry can help, whatever the retry policy says. */
export function isPermanent(error: unknown): boolean {
  return error instanceof PermanentError || error instanceof InvalidJsonError;
}

/** @throws InvalidJsonError */
export function parseEventJson(text: string, id: string, field: 'payload' | 'headers'): unknown {
  try {
    return parseWithBigints(text);
  } catch {
    throw new InvalidJsonError(id, field);
  }
}

/**
 * Returns an `InvalidJsonError` in place of the error of a handler that has parsed the text of one of its events itself.
 * Any other error is returned as it is, including one from parsing a service's response.
 */
export function withoutEventText(error: unknown, events: readonly OutboxEvent[]): unknown {
  const { name, message } = readThrown(error);
  if (name !== 'SyntaxError') return error;
  for (const { id, payloadText, headersText } of events) {
    if (parseProblem(payloadText) === message) return new InvalidJsonError(id, 'payload');
    if (parseProblem(headersText) === message) return new InvalidJsonError(id, 'headers');
  }
  return error;
}

function parseProblem(text: string | null): string | null {
  try {
    if (text !== null) JSON.parse(text);
    return null;
  } catch (error) {
    return readThrown(error).message;
  }
}
