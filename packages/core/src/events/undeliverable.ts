import type { StrandlineError } from '../errors/errors.js';
import type { OutboxEvent } from './event.js';

/**
 * A row, message or record that has a position in the log but cannot be given to a handler, such as one without a key.
 * It carries everything that could be read, so that an operator can dead-letter it. A missing id is replaced by the
 * position, and a missing key by `unordered:<position>`.
 *
 * Mappers return it instead of throwing, because only the consumer knows whether the position is settled already.
 */
export interface UndeliverableEvent extends OutboxEvent {
  /**
   * Builds the source's error, with `advice` appended to its remedy.
   * @param outcome the sentence before the remedy. By default it says that delivery has stopped.
   */
  undeliverable(advice: string, outcome?: string): StrandlineError;
}

export interface ReadOptions {
  /** `throw` (default): reading fails at an undeliverable event. `include`: the caller must check `isUndeliverable`. */
  readonly undeliverable?: 'throw' | 'include';
  /** The caller waits for a position that a new server may lack, so a reader fails with a transient error instead of following a failover. */
  readonly staysOnServer?: boolean;
}

/** Why an event is undeliverable. It never quotes the payload. */
export interface EventFault<Code extends string> {
  readonly code: Code;
  readonly problem: string;
  readonly remedy: string;
  readonly cause?: unknown;
}

/** Marks the event, so that no handler gets it. The pipeline stops or parks it, with an error of the given class. */
export function markUndeliverable<Event extends OutboxEvent, Code extends string>(
  event: Event,
  ErrorClass: new (...args: ConstructorParameters<typeof StrandlineError<Code>>) => StrandlineError,
  { code, problem, remedy, cause }: EventFault<Code>,
): Event & UndeliverableEvent {
  return Object.assign(event, {
    undeliverable: (advice: string, outcome = 'Delivery stopped before this event.'): StrandlineError =>
      new ErrorClass(code, problem, `${outcome} ${remedy}${advice}`, {
        position: event.position,
        cause,
      }),
  });
}

export function isUndeliverable(event: OutboxEvent): event is UndeliverableEvent {
  return (event as Partial<UndeliverableEvent>).undeliverable !== undefined;
}
