import {
  isUndeliverable,
  recordOf,
  restoreEvent,
  type EventRecord,
  type OutboxEvent,
  type StrandlineError,
  type UndeliverableEvent,
} from '@strandline/core';

/**
 * The key under which undeliverable events without a key are parked. Sharing one keeps them in commit order, for the day
 * when a corrected mapping gives them their keys.
 */
export const UNKNOWN_KEY = 'unordered:unknown';

/** The event under the key that it is parked with. */
export function parkable(event: OutboxEvent): OutboxEvent {
  const lacksKey = isUndeliverable(event) && event.key === `unordered:${event.position}`;
  return lacksKey ? withFields(event, { key: UNKNOWN_KEY }) : event;
}

/** A copy with other values in some fields. That of an undeliverable event is undeliverable too. */
export function withFields(event: OutboxEvent, fields: Partial<EventRecord>): OutboxEvent {
  const copy = restoreEvent({ ...recordOf(event), ...fields });
  return isUndeliverable(event) ? withError(copy, event.undeliverable.bind(event)) : copy;
}

export function withError(
  event: OutboxEvent,
  error: UndeliverableEvent['undeliverable'],
): UndeliverableEvent {
  return Object.assign(event, { undeliverable: error });
}

/** The error that is stored with the event's dead letter. It names no command: the key's advice does, with the reader's flags. */
export function parkedError(event: UndeliverableEvent): StrandlineError {
  const alternative =
    event.id === event.position
      ? 'Without an id, a retry cannot find a corrected row. To replace it, write the event again, delete the row, and skip the dead letter.'
      : 'You may also correct the row itself first.';
  return event.undeliverable(
    `\nThen retry the dead letter, which maps it again. ${alternative}`,
    'No handler was given it.',
  );
}
