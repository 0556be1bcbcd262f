import type { StandardSchemaV1 } from '@standard-schema/spec';
import { z } from 'zod';
import { readBack } from './bigint-json.js';
import { eventError, eventOf, OutboxError } from './errors.js';
import type { NewEvent } from './event.js';
import type { Param } from './executor.js';
import { describeIssues } from './issues.js';
import { keyText } from './key.js';

/** A Standard Schema, such as one of zod or valibot, for the payload of each event type. `route` takes the same map. */
export type EventSchemas = Readonly<Record<string, StandardSchemaV1>>;

export interface SchemaOptions<Schemas> {
  /** Types the event, and refuses one whose type is not in the map, or whose payload a consumer with this map would reject. */
  readonly schemas?: Schemas;
}

/** An event of one of the map's types. Its payload is the schema's input, because the consumer applies any transformation. */
export type EventOf<Schemas> = [Schemas] extends [EventSchemas]
  ? {
      [Type in keyof Schemas & string]: Omit<NewEvent, 'type' | 'payload'> & {
        readonly type: Type;
        readonly payload: StandardSchemaV1.InferInput<Schemas[Type]>;
      };
    }[keyof Schemas & string]
  : NewEvent;

/** The event parameter of a function that takes `schemas`. A map with any names takes every `NewEvent`. */
export type GivenEvent<Schemas> = EventOf<Schemas> | (string extends keyof Schemas ? NewEvent : never);

export const schemasSchema = z
  .record(
    z.string(),
    z.custom<StandardSchemaV1>(
      (value) => typeof (value as Partial<StandardSchemaV1> | null)?.['~standard']?.validate === 'function',
      'must be a Standard Schema, such as a zod or valibot schema',
    ),
  )
  .optional();

/**
 * Validates the payload as it will be read back, where a date has become a string and `undefined` is missing.
 *
 * @throws OutboxError `OUTBOX_EVENT` or `OUTBOX_PAYLOAD`
 */
export async function checkSchema(
  schemas: EventSchemas,
  { key: given, type = '' }: NewEvent,
  written: Param,
  isJson: boolean,
): Promise<void> {
  const key = keyText(given);
  const schema = Object.hasOwn(schemas, type) ? schemas[type] : undefined;
  if (schema === undefined)
    throw eventError(
      `The type ${JSON.stringify(type)} of ${eventOf(key)} has no schema.`,
      'Correct the type, or add it to options.schemas.',
      key,
    );
  const payload: unknown = isJson && typeof written === 'string' ? readBack(written) : written;
  const { issues } = await schema['~standard'].validate(payload);
  if (issues === undefined) return;
  throw new OutboxError(
    'OUTBOX_PAYLOAD',
    `Invalid payload for type ${JSON.stringify(type)} in ${eventOf(key)}: ${describeIssues(payload, issues)}.`,
    written === null
      ? 'Pass a payload, or let the schema accept null, as z.null() and .nullish() do. An unset payload is stored as null.'
      : 'Correct the payload or the schema. The schema gets the payload as it is stored: in JSON, a date is a string, as for z.iso.datetime().',
    { key },
  );
}
