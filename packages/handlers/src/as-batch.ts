import type { OutboxEvent } from '@strandline/core';

/**
 * A pipeline without `batch` passes a single event, whatever its handler's type says: nothing checks the types of a config.
 * Taken for an array it would look empty, and settle unhandled.
 */
export function asBatch(input: OutboxEvent | readonly OutboxEvent[]): readonly OutboxEvent[] {
  return 'key' in input ? [input] : input;
}
