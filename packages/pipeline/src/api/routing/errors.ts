import type { StandardSchemaV1 } from '@standard-schema/spec';
import { cut, PermanentError, type OutboxEvent } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { describeIssues } from '@strandline/outbox';

type EventErrorCode =
  /** The payload does not match its route's schema. Fix the schema and retry the event, or fix the producer and skip it. Each new owner retries it once. */
  | 'EVENT_PAYLOAD'
  /** The event's type has no route. Add a route or set `unknown: 'ignore'`, then retry the event. Each new owner retries it once. */
  | 'EVENT_TYPE';

/** An event that a router cannot hand to a handler. It is permanent, because the event cannot change. */
export class InvalidEventError extends PermanentError {
  constructor(
    readonly code: EventErrorCode,
    problem: string,
    readonly remedy: string,
  ) {
    super(`${problem} ${remedy}`);
  }
}

export function routeAsEffect(): PipelineError {
  return new PipelineError(
    'PIPELINE_CONFIG',
    'The first argument of a route() was neither an event nor a batch.',
    'As the effect of an inbox, use routeEffect(), whose functions take (tx, event, ctx).',
  );
}

export function effectAsHandler(): PipelineError {
  return new PipelineError(
    'PIPELINE_CONFIG',
    'A routeEffect() was called without a transaction.',
    'Pass it to an inbox, as in inbox(client, routeEffect(…)), or use route().',
  );
}

const MAX_TYPE_LENGTH = 200;

export function unknownType({ id, type }: OutboxEvent): InvalidEventError {
  const event = `Event ${JSON.stringify(id)}`;
  return type === null
    ? new InvalidEventError(
        'EVENT_TYPE',
        `${event} has no type.`,
        "Map the type in the source's options, or set unknown to 'ignore' or a function.",
      )
    : new InvalidEventError(
        'EVENT_TYPE',
        `${event} has the type ${JSON.stringify(cut(type, MAX_TYPE_LENGTH))}, which has no route.`,
        "Add a route or set unknown: 'ignore', then retry the event.",
      );
}

export function invalidPayload(
  event: OutboxEvent,
  issues: readonly StandardSchemaV1.Issue[],
): InvalidEventError {
  return new InvalidEventError(
    'EVENT_PAYLOAD',
    // The fields come first, because status reports show only the start of a message.
    `Invalid payload for type ${JSON.stringify(event.type)}: ${describeIssues(event.payload, issues)} (event ${JSON.stringify(event.id)}).`,
    event.payloadFormat === 'json'
      ? 'Correct the schema and retry the event, or correct the producer and skip it.'
      : `The payload was read as ${event.payloadFormat}. If it is JSON, set payloadFormat: 'json' in the source's options; otherwise correct the schema and retry the event.`,
  );
}
