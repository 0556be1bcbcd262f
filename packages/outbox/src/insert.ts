import type { NewEvent } from './event.js';
import { checkExecutor, type Executor } from './executor.js';
import { validate, type InsertOptions, type OutboxColumns, type ValidOptions } from './options.js';
import { rowOf } from './row.js';
import { checkSchema, type GivenEvent, type EventSchemas, type SchemaOptions } from './schemas.js';
import { checkSameColumns, insertStatements } from './statements.js';
import { activeTrace, loadTracing, validTrace, type TraceContext } from './trace-context.js';
import { announceWrite } from './write-listeners.js';

/** Options under which the ids are made here. */
export type WithId = InsertOptions & { readonly columns?: OutboxColumns & { readonly id: string } };

/**
 * Inserts an event into the outbox. It commits or rolls back with the executor's transaction.
 *
 * @returns the event id that the handler will see, or null if the database generates ids.
 * @throws OutboxError before any statement is sent. Errors of the database library pass through unchanged.
 */
export async function insertEvent<Schemas extends EventSchemas | undefined = undefined>(
  executor: Executor,
  event: GivenEvent<Schemas>,
  options?: WithId & SchemaOptions<Schemas>,
): Promise<string>;
export async function insertEvent<Schemas extends EventSchemas | undefined = undefined>(
  executor: Executor,
  event: GivenEvent<Schemas>,
  options: InsertOptions & SchemaOptions<Schemas>,
): Promise<string | null>;
export async function insertEvent(
  executor: Executor,
  event: NewEvent,
  options: InsertOptions = {},
): Promise<string | null> {
  const [id = null] = await insertEvents(executor, [event], options);
  return id;
}

/**
 * Inserts several events in order. Many or large events take several statements, which are atomic only in a
 * transaction.
 *
 * @returns the ids, in the order of the events.
 * @throws as `insertEvent`. If any event is invalid, none is written.
 */
export async function insertEvents<Schemas extends EventSchemas | undefined = undefined>(
  executor: Executor,
  events: readonly GivenEvent<Schemas>[],
  options?: WithId & SchemaOptions<Schemas>,
): Promise<string[]>;
export async function insertEvents<Schemas extends EventSchemas | undefined = undefined>(
  executor: Executor,
  events: readonly GivenEvent<Schemas>[],
  options: InsertOptions & SchemaOptions<Schemas>,
): Promise<(string | null)[]>;
export async function insertEvents(
  executor: Executor,
  events: readonly NewEvent[],
  options: InsertOptions = {},
): Promise<(string | null)[]> {
  checkExecutor(executor);
  const valid = validate(options);
  if (events.length > 0) announceWrite();
  const trace = await traceOf(valid.trace);
  const rows = events.map((event) => rowOf(event, valid, trace, executor.dialect));
  checkSameColumns(rows);
  const { schemas, columns, payloadFormat } = valid;
  if (schemas !== undefined)
    for (const [index, event] of events.entries())
      await checkSchema(
        schemas,
        event,
        rows[index]?.cells.get(columns.payload ?? '') ?? null,
        payloadFormat === 'json',
      );
  for (const { sql, params } of insertStatements(executor, valid, rows)) await executor.run(sql, params);
  return rows.map(({ id }) => id);
}

export async function traceOf(trace: ValidOptions['trace']): Promise<TraceContext | null> {
  if (trace !== 'active') return trace === false ? null : validTrace(trace);
  await loadTracing();
  return activeTrace();
}
