import type { StandardSchemaV1 } from '@standard-schema/spec';
import { cut, PermanentError, type OutboxEvent } from '@strandline/core';
import { PipelineError } from '../../support/errors.js';

type EventErrorCode =
  /** The payload does not match its route's schema. Not retried. Fix the schema and retry the event, or fix the producer and skip it. */
  | 'EVENT_PAYLOAD'
  /** The event's type has no route. Not retried. Add a route or set `unknown: 'ignore'`, then retry the event. */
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

const LISTED_ISSUES = 5;
const MAX_TYPE_LENGTH = 200;
/** Any other property name may be data, such as an email address that is the key of a record. */
const FIELD_NAME = /^(?!.*\d{4})[\p{L}_$@][\p{L}\d_$ -]*$/u;
const TYPE_NAME = /^(?:an? )?(string|number|int|boolean|object|array|date|bigint|null)$/i;
const RULE_NAME = /^[a-z_]{1,32}$/;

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

/** Validators quote values in their messages and keep them in their issues, so neither is passed on. */
export function invalidPayload(
  event: OutboxEvent,
  issues: readonly StandardSchemaV1.Issue[],
): InvalidEventError {
  const problems = [...new Set(issues.flatMap((issue) => describeIssue(event.payload, issue)))];
  const unlisted = problems.length - LISTED_ISSUES;
  const list = [
    ...problems.slice(0, LISTED_ISSUES),
    ...(unlisted > 0 ? [`and ${String(unlisted)} more`] : []),
  ];
  return new InvalidEventError(
    'EVENT_PAYLOAD',
    // The fields come first, because status reports show only the start of a message.
    `Invalid payload for type ${JSON.stringify(event.type)}: ${list.join('; ')} (event ${JSON.stringify(event.id)}).`,
    event.payloadFormat === 'json'
      ? 'Correct the schema and retry the event, or correct the producer and skip it.'
      : `The payload was read as ${event.payloadFormat}. If it is JSON, set payloadFormat: 'json' in the source's options; otherwise correct the schema and retry the event.`,
  );
}

/** The non-standard fields in which zod and valibot name the failed rule. */
interface IssueDetails extends StandardSchemaV1.Issue {
  readonly code?: unknown;
  readonly type?: unknown;
  readonly expected?: unknown;
  readonly keys?: unknown;
}

function describeIssue(payload: unknown, { path = [], code, type, expected, keys }: IssueDetails): string[] {
  const segments = Array.from(path, (segment) => (typeof segment === 'object' ? segment.key : segment));
  if (code === 'unrecognized_keys' && Array.isArray(keys))
    return keys.map((key: string) => `${fieldName([...segments, key])} is not allowed`);
  const field = fieldName(segments);
  if (segments.reduce(memberOf, payload) === undefined) return [`${field} is missing`];
  const typeName = typeof expected === 'string' ? TYPE_NAME.exec(expected)?.[1] : undefined;
  if (typeName !== undefined) return [`${field} must be of type ${typeName.toLowerCase()}`];
  const rule = code ?? type;
  return [`${field} is invalid${typeof rule === 'string' && RULE_NAME.test(rule) ? ` (${rule})` : ''}`];
}

/** Null below a value that is not an object, such as text that the schema has parsed: the field may exist there. */
function memberOf(value: unknown, key: PropertyKey): unknown {
  if (typeof value === 'object' && value !== null) return (value as Record<PropertyKey, unknown>)[key];
  return value === undefined ? undefined : null;
}

function fieldName(segments: readonly PropertyKey[]): string {
  const names = segments.map((segment) => {
    if (typeof segment === 'number') return `[${String(segment)}]`;
    return typeof segment === 'string' && segment.length <= 64 && FIELD_NAME.test(segment)
      ? `.${segment}`
      : '.*';
  });
  return `payload${names.join('')}`;
}
