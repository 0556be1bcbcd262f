import { z } from 'zod';
import { configError, eventError, eventOf } from './errors.js';
import { checkExecutor, placeOf, type Executor } from './executor.js';
import { traceOf } from './insert.js';
import { keyTexts } from './key.js';
import { limitsSchema, parsed, traceSchema, type InsertOptions } from './options.js';
import { headersText, payloadParam, typeText } from './parts.js';
import { idText } from './row.js';
import {
  checkSchema,
  schemasSchema,
  type GivenEvent,
  type EventSchemas,
  type SchemaOptions,
} from './schemas.js';
import { announceWrite } from './write-listeners.js';

export interface EmitOptions extends Pick<InsertOptions, 'limits' | 'trace'> {
  /** Must match the source's `messages: { prefix }`. */
  readonly prefix: string;
}

const schema = z.strictObject({
  prefix: z.string().regex(/^[^\0]{1,255}$/, 'must be a string of 1 to 255 characters'),
  limits: limitsSchema,
  trace: traceSchema,
  schemas: schemasSchema,
});

/**
 * Writes an event directly to the Postgres WAL, without a table, in the executor's transaction. The event exists only
 * as long as the WAL does, so there is no row to query or delete.
 *
 * @returns the event id.
 * @throws OutboxError before any statement is sent. Errors of the database library pass through unchanged.
 */
export async function emitEvent<Schemas extends EventSchemas | undefined = undefined>(
  executor: Executor,
  event: GivenEvent<Schemas>,
  options: EmitOptions & SchemaOptions<Schemas>,
): Promise<string> {
  checkExecutor(executor);
  if (executor.dialect !== 'postgres')
    throw configError('emitEvent requires Postgres.', 'Use insertEvent on MySQL and MariaDB.');
  const { prefix, limits, trace, schemas } = parsed(schema, options);
  announceWrite();
  const [key = ''] = keyTexts(event.key, 1, limits.key);
  if (event.columns !== undefined)
    throw eventError(
      `emitEvent cannot write columns, but ${eventOf(key)} has some.`,
      'Remove event.columns, or use insertEvent.',
      key,
    );
  const id = idText(event.id, key);
  const type = event.type === undefined ? null : typeText(event.type, limits, key);
  const payload = payloadParam(event.payload, 'json', limits, key, 'postgres') as string | null;
  if (schemas !== undefined) await checkSchema(schemas, event, payload, true);
  const headers = headersText(event.headers, await traceOf(trace ?? 'active'), limits, key, 'postgres');
  const fields = [
    `"id":${JSON.stringify(id)}`,
    `"key":${JSON.stringify(key)}`,
    type === null ? null : `"type":${JSON.stringify(type)}`,
    payload === null ? null : `"payload":${payload}`,
    headers === null ? null : `"headers":${headers}`,
  ].filter((field) => field !== null);
  const content = `{${fields.join(',')}}`;
  const escaped = content.replaceAll(/[\u0080-\uffff]/g, jsonEscape);
  const place = placeOf(executor);
  const text = (index: number): string => `cast(${place(index)} as text)`;
  // The source reads a message as UTF-8, but accepts only ASCII in an EUC database.
  const [chosen, contents] =
    escaped === content
      ? [text(2), [content]]
      : [
          `case when getdatabaseencoding() like 'EUC%' then ${text(2)} else ${text(3)} end`,
          [escaped, content],
        ];
  // As text: some libraries have no type for an LSN.
  const sql = `select pg_logical_emit_message(true, ${text(1)}, convert_to(${chosen}, 'UTF8'))::text as lsn`;
  await executor.run(sql, [prefix, ...contents]);
  return id;
}

function jsonEscape(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
