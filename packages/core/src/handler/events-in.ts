import type { OutboxEvent } from '../events/event.js';

/**
 * The events of a handler call. A pipeline without `batch` passes a single event, whatever its handler's type says, because nothing
 * checks the types of a config. Taken for an array it would look empty, and settle unhandled.
 */
export function eventsIn(input: OutboxEvent | readonly OutboxEvent[]): readonly OutboxEvent[] {
  return 'key' in input ? [input] : input;
}
