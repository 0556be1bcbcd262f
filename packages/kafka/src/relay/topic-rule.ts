import type { OutboxEvent } from '@strandline/core';
import { TOPIC_NAME } from '../client/cluster-options.js';
import { RelayRefusedError } from './errors.js';

/**
 * The topic of an event: a fixed name, a template with the event's type, a template with its aggregate type (a column, which
 * must be in `outbox.columns`), or a function.
 */
export type TopicRule =
  | string
  | { readonly byType: string }
  | { readonly byAggregate: string; readonly column?: string }
  | ((event: OutboxEvent) => string);

/** Debezium's default for the column by which it routes. */
const AGGREGATE_COLUMN = 'aggregatetype';

const TYPE = '${type}';
const AGGREGATE = '${aggregate}';
const REMEDY = "Correct the relay's option topic, or the application that writes the event.";

/** Returns the reason why a rule is invalid, or null if it is valid. */
export function topicRuleProblem(rule: TopicRule): string | null {
  if (typeof rule === 'function') return null;
  if (typeof rule === 'string') {
    if (TOPIC_NAME.test(rule)) return null;
    return rule.includes('${')
      ? `must be a topic name; for a template use { byType: '…${TYPE}' } or { byAggregate: '…${AGGREGATE}' }`
      : 'must be 1 to 249 characters of a-z, A-Z, 0-9, ., - and _';
  }
  const [template, part] = 'byType' in rule ? [rule.byType, TYPE] : ([rule.byAggregate, AGGREGATE] as const);
  const fits = template.split(part).length === 2 && TOPIC_NAME.test(template.replace(part, 'x'));
  return fits ? null : `must be a topic name that contains ${part} once`;
}

/**
 * Compiles a rule into a function from event to topic. That function throws RelayRefusedError `RELAY_TOPIC` if the name
 * is invalid, and passes on errors from a user's function.
 */
export function topicRule(rule: TopicRule): (event: OutboxEvent) => string {
  if (typeof rule === 'string') return () => rule;
  if (typeof rule === 'function') return (event) => checked(rule(event), event);
  if ('byType' in rule) {
    return (event) => {
      if (event.type === null) throw noRoutingValue(event, 'its type is NULL, or no type column is mapped');
      return checked(
        rule.byType.replace(TYPE, () => event.type ?? ''),
        event,
      );
    };
  }
  const { byAggregate, column = AGGREGATE_COLUMN } = rule;
  return (event) => {
    const aggregate = event.columns[column] ?? null;
    if (aggregate === null) {
      throw noRoutingValue(event, `its column ${column} is NULL, or is not in outbox.columns`);
    }
    return checked(
      byAggregate.replace(AGGREGATE, () => aggregate),
      event,
    );
  };
}

function checked(name: unknown, { id }: OutboxEvent): string {
  if (typeof name === 'string' && TOPIC_NAME.test(name)) return name;
  const shown =
    typeof name === 'string' ? JSON.stringify(name.slice(0, 260)) : 'a value that is not a string';
  throw new RelayRefusedError(
    'RELAY_TOPIC',
    `The topic option gave ${shown} for event ${JSON.stringify(id)}; a topic name has 1 to 249 characters of a-z, A-Z, 0-9, ., - and _.`,
    REMEDY,
  );
}

function noRoutingValue({ id }: OutboxEvent, why: string): RelayRefusedError {
  return new RelayRefusedError(
    'RELAY_TOPIC',
    `Cannot choose a topic for event ${JSON.stringify(id)}: ${why}.`,
    REMEDY,
  );
}
