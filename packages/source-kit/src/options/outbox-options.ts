import type { KeyTypes } from '@strandline/core';
import { ofType } from '@strandline/core/schemas';
import { z } from 'zod';
import { eitherSchema, fieldSchema, type Field, type OutboxField, type Selector } from './outbox-field.js';
import { tableNameSchema } from './table-name.js';
import { PRESETS, withPreset, type OutboxPreset } from './presets.js';

/** A row as a key function sees it: every column by name, as the server's own text, null for NULL. */
export type OutboxRow = Readonly<Record<string, string | null>>;

type KeyFunction = (row: OutboxRow) => string | null;

/** One column, several, or a function of the row. A key of several columns is the JSON array of their texts. */
export type OutboxKey = string | readonly string[] | KeyFunction;

/** The outbox table, and how its columns map to event fields. */
export interface OutboxTableOptions {
  /** The table layout of a known framework. Options given here override it, and you must give a `table` or `key` that it lacks. */
  readonly preset?: OutboxPreset;
  /**
   * `outbox`, found on the search path (Postgres) or in the connection's database (MySQL), or `schema.outbox`; exact,
   * not folded to lower case. A name that contains a dot needs double quotes: `"cap.published"`. Required without a preset.
   */
  readonly table?: string;
  /** The unique id of an event, which handlers deduplicate on. It must never be NULL. Required without a preset. */
  readonly id?: OutboxField;
  /**
   * One field, several, or a function of the row that returns a string or null. A key of several fields is the JSON array of
   * their texts. Required without a preset.
   */
  readonly key?: OutboxField | readonly OutboxField[] | KeyFunction;
  /** The event's type. Without it, `event.type` is null. */
  readonly type?: OutboxField;
  /** The payload. Without it, `event.payload` is null. */
  readonly payload?: OutboxField;
  /**
   * Overrides the column's type: `json` parses a text or binary column, `auto` parses it only in rows that hold a JSON object
   * or array, and `text` leaves the server's text unparsed. Default: JSON columns are parsed, text is a string, and binary is
   * a `Buffer`.
   */
  readonly payloadFormat?: 'json' | 'text' | 'auto';
  /** A field that holds a JSON object. Null removes the preset's. */
  readonly headers?: OutboxField | null;
  /** More columns for `event.columns`, as text. */
  readonly columns?: readonly string[];
  /**
   * The columns that give the order of a key's rows, for a start snapshot, a repair or a rebuild from the table. Name only columns
   * whose values are assigned while the key is locked. Default: a version within the key, or else a counter.
   */
  readonly snapshotOrder?: readonly string[];
  /**
   * A SQL condition, such as `processed_at is null`: `start: 'snapshot'` delivers only the existing rows that match it.
   * Rows committed after the start are all delivered.
   */
  readonly snapshotWhere?: string;
}

/** The validated options. `id`, `key`, `type`, `payload` and `headers` are column names; paths are in `selectors`. */
export interface OutboxTable {
  readonly table: string;
  readonly id: string;
  readonly key: OutboxKey;
  readonly type?: string | undefined;
  readonly payload?: string | undefined;
  readonly payloadFormat?: 'json' | 'text' | 'auto' | undefined;
  readonly headers?: string | undefined;
  readonly columns: readonly string[];
  readonly snapshotOrder?: readonly string[] | undefined;
  readonly snapshotWhere?: string | undefined;
  /** Prepended to the id of each event, when ids of several tables must not collide. Not an option. */
  readonly idPrefix?: string | undefined;
  /** Absent if every field is a plain column. */
  readonly selectors?: OutboxSelectors | undefined;
}

interface OutboxSelectors {
  readonly id: Selector;
  /** One for each key column. */
  readonly key: readonly Selector[];
  readonly type: Selector;
  readonly payload: Selector;
  readonly headers: Selector;
}

/** The parts of the key; none for a key function. */
export function keyFields({ key, selectors }: Pick<OutboxTable, 'key' | 'selectors'>): readonly Field[] {
  if (typeof key === 'function') return [];
  return [key].flat().map((column, index) => ({ column, ...selectors?.key[index] }));
}

/** Leaves out a field that the mapping converts or takes from a document, because its text does not follow the column's type. */
export function keyTypesOf(outbox: OutboxTable, typeOf: (column: string) => string | undefined): KeyTypes {
  return Object.fromEntries(
    keyFields(outbox).flatMap(({ column, path, as }) => {
      const type = path === undefined && as === undefined ? typeOf(column) : undefined;
      return type === undefined ? [] : [[column, type]];
    }),
  );
}

/** Whether the id lies inside JSON, where the server can neither order nor index it as a column. */
export function hasIdPath({ selectors }: Pick<OutboxTable, 'selectors'>): boolean {
  return selectors?.id.path !== undefined;
}

/** A server's limits on names and columns. */
interface OutboxLimits {
  /** Longest name of a table or column, in the server's `unit`. */
  readonly name: number;
  readonly unit: 'bytes' | 'characters';
  /** The server's term for the qualifier of a table name. */
  readonly qualifier: 'schema' | 'database';
  readonly columns: number;
  /** The most columns in a key or in `snapshotOrder`. */
  readonly keyColumns: number;
}

/** The schema of the outbox options: fills in the preset, checks, fills in the defaults. */
export function outboxSchema(limits: OutboxLimits): z.ZodType<OutboxTable> {
  const column = z
    .string()
    .min(1, 'must be the name of a column')
    .max(limits.name, `must be a name of at most ${String(limits.name)} ${limits.unit}`);
  const field = fieldSchema(column);
  const content = field.refine(
    ({ as }) => as === undefined,
    'cannot have `as`, which is for an id, key or type',
  );
  const keyRule = `must be a column, a list of up to ${String(limits.keyColumns)} columns, or a function of the row; a column may also be { column, path }`;
  const keyList = z.array(field).min(1, 'must have at least one column').max(limits.keyColumns, keyRule);
  const keyFunction = ofType<KeyFunction>((value) => typeof value === 'function', keyRule);
  const columns = z.strictObject({
    // `withPreset` has removed it. It is listed so that a misspelling can suggest it.
    preset: z.never().optional(),
    table: tableNameSchema(limits),
    id: field.refine(({ as }) => as !== 'text', "cannot have as: 'text', which is for a key or type"),
    key: eitherSchema<ParsedOptions['key']>((key) => {
      if (Array.isArray(key)) return keyList;
      return typeof key === 'string' || (typeof key === 'object' && key !== null) ? field : keyFunction;
    }),
    type: field.optional(),
    payload: content.optional(),
    payloadFormat: z.enum(['json', 'text', 'auto']).optional(),
    headers: content.optional(),
    columns: z.array(column).max(limits.columns).default([]),
    snapshotOrder: z.array(column).min(1).max(limits.keyColumns).optional(),
    snapshotWhere: z
      .string()
      .trim()
      .min(1, 'must be a SQL condition, such as processed_at is null')
      .optional(),
  });
  return z.preprocess((outbox, context) => {
    if (typeof outbox !== 'object' || outbox === null || Array.isArray(outbox)) return outbox;
    const filled = withPreset(outbox as Record<string, unknown>, limits.qualifier === 'database');
    if (filled !== null) return filled;
    const options = Object.keys(PRESETS);
    context.addIssue({
      code: 'custom',
      path: ['preset'],
      message: `must be one of ${options.join(', ')}`,
      options,
    });
    return z.NEVER;
  }, columns.transform(withSelectors));
}

interface ParsedOptions extends Omit<OutboxTable, keyof OutboxSelectors> {
  readonly id: Field;
  readonly key: Field | Field[] | KeyFunction;
  readonly type?: Field | undefined;
  readonly payload?: Field | undefined;
  readonly headers?: Field | undefined;
}

/** Splits each field into its column and its selector. */
function withSelectors({ id, key, type, payload, headers, ...rest }: ParsedOptions): OutboxTable {
  const parts = typeof key === 'function' ? [] : [key].flat();
  const columns = {
    ...rest,
    id: id.column,
    key: typeof key === 'function' ? key : Array.isArray(key) ? key.map(({ column }) => column) : key.column,
    type: type?.column,
    payload: payload?.column,
    headers: headers?.column,
  };
  if ([id, ...parts, type, payload, headers].every((field) => (field?.path ?? field?.as) === undefined))
    return columns;
  const selector = (field: Field | undefined): Selector => ({ path: field?.path, as: field?.as });
  const selectors = {
    id: selector(id),
    key: parts.map(selector),
    type: selector(type),
    payload: selector(payload),
    headers: selector(headers),
  };
  return { ...columns, selectors };
}

/** `snapshotWhere` as an operand; null without one. The line break ends a trailing SQL comment. */
export function snapshotFilter({ snapshotWhere }: OutboxTable): string | null {
  return snapshotWhere === undefined ? null : `(${snapshotWhere}\n)`;
}

/** The condition for the other rows, including those for which `snapshotWhere` is NULL. */
export function filteredOut(outbox: OutboxTable): string {
  const filter = snapshotFilter(outbox);
  return filter === null ? 'false' : `${filter} is not true`;
}
