import bytes from 'bytes';
import { closest, distance } from 'fastest-levenshtein';
import { z } from 'zod';
import { tableName, type TableName } from './dialect.js';
import { configError } from './errors.js';
import { schemasSchema, type EventSchemas } from './schemas.js';
import type { GivenTrace } from './trace-context.js';

/** Maps event fields to the columns of an existing table. A field without a column is not written. */
export interface OutboxColumns {
  /** Omit it if the database generates ids, as with an identity column. */
  readonly id?: string;
  /** One column, or one for each part of a composite key. */
  readonly key: string | readonly string[];
  /** The column for the event's type. */
  readonly type?: string;
  /** The column for the payload. */
  readonly payload?: string;
  /** The column for the headers. */
  readonly headers?: string;
}

/** Bytes, or a number with a unit such as `'64KB'`. Every unit is a power of 1,024. */
type Size = number | `${number}${'' | ' '}${'B' | 'kB' | `${'K' | 'M' | 'G'}${'B' | 'iB'}`}`;

/** Limits on the size of an event. */
export interface EventLimits {
  /** In bytes, up to 512 MiB. Default 1 MiB. */
  readonly payload?: Size;
  /** In bytes of JSON. Default 64 KiB. */
  readonly headers?: Size;
  /** In characters. Default 255, the width of the column on MySQL. */
  readonly key?: number;
  /** In characters. Default 255. */
  readonly type?: number;
}

/** How payloads are passed: as a value to serialize as JSON, as a string, or as bytes. */
export type PayloadFormat = 'json' | 'text' | 'bytes';

export interface InsertOptions {
  /** A table name or `schema.table` (MySQL: `database.table`), case-sensitive. Default `strandline_outbox`. */
  readonly table?: string;
  /** The columns of your own table. Without it, the table is taken for one that `outboxDdl` creates, whose ids are UUIDs. */
  readonly columns?: OutboxColumns;
  /**
   * `json` (default) serializes the payload, `bytes` writes a Buffer, and `text` writes a string unchanged. With `text` and a
   * JSON column, pass valid JSON; this preserves numbers of any length.
   */
  readonly payloadFormat?: PayloadFormat;
  /** An event beyond a limit is refused before any SQL is sent. */
  readonly limits?: EventLimits;
  /**
   * The `traceparent` and `tracestate` headers to add, or false for none. Default: those of the active OpenTelemetry
   * span, if an SDK is registered. An event that already has a `traceparent` header keeps it. Invalid values are left out.
   */
  readonly trace?: GivenTrace | false;
}

/** Validated, with every default filled in. */
export interface ValidOptions {
  readonly table: TableName;
  /** Without columns of the application's own: the table is as `outboxDdl` makes it. */
  readonly isPreset: boolean;
  readonly columns: {
    readonly id: string | null;
    readonly key: readonly string[];
    readonly type: string | null;
    readonly payload: string | null;
    readonly headers: string | null;
  };
  readonly payloadFormat: PayloadFormat;
  readonly limits: Readonly<Record<keyof EventLimits, number>>;
  readonly trace: GivenTrace | false | 'active';
  readonly schemas?: EventSchemas | undefined;
}

const MIB = 1024 * 1024;
/** What Postgres and the servers of MySQL take of a parameter. */
const MOST_BYTES = 512 * MIB;
const MOST_KEY_COLUMNS = 16;

export const PRESET_TABLE = 'strandline_outbox';

/** The libraries take a `?` for the place of a value, wherever it stands. */
const name = z
  .string()
  .regex(/^[^\0?]{1,64}$/, 'must be a name of up to 64 characters without a question mark');
const part = '[^.\\0?]{1,64}';
/** This package is installed alone, so it cannot share the core's parser. `bytes` ignores a unit that it does not know. */
const SIZE = /^\d+(\.\d+)? *([kmg]i?b|b)?$/i;
const size = z.preprocess(
  (given) => (typeof given === 'string' && SIZE.test(given) ? bytes.parse(given.replace(/i/i, '')) : given),
  z.number("must be a number or a size such as '64KB'").int().min(0).max(MOST_BYTES),
);
const characters = z.number().int().min(1).max(65_535);

export const limitsSchema = z
  .strictObject({
    payload: size.default(MIB),
    headers: size.default(64 * 1024),
    key: characters.default(255),
    type: characters.default(255),
  })
  .prefault({});

/** What is in it comes with requests: it is looked at when it is used, and is never a wrong option. */
export const traceSchema = z
  .custom<GivenTrace | false>(
    (trace) => trace === false || (typeof trace === 'object' && trace !== null),
    'must be { traceparent, tracestate }, or false',
  )
  .optional();

const schema = z.strictObject({
  table: z
    .string()
    .regex(new RegExp(`^${part}(\\.${part})?$`), 'must be the name of a table, or schema.table')
    .default(PRESET_TABLE),
  columns: z
    .strictObject({
      id: name.optional(),
      key: z.union([name, z.array(name).min(1).max(MOST_KEY_COLUMNS)]),
      type: name.optional(),
      payload: name.optional(),
      headers: name.optional(),
    })
    .optional(),
  payloadFormat: z.enum(['json', 'text', 'bytes']).default('json'),
  limits: limitsSchema,
  trace: traceSchema,
  schemas: schemasSchema,
});

/** @throws OutboxError `OUTBOX_CONFIG` */
export function validate(options: InsertOptions): ValidOptions {
  const { table, columns, trace, ...rest } = parsed(schema, options);
  const { id = null, key, type = null, payload = null, headers = null } = columns ?? PRESET_COLUMNS;
  return Object.freeze({
    ...rest,
    table: tableName(table),
    isPreset: columns === undefined,
    columns: { id, key: [key].flat(), type, payload, headers },
    trace: trace ?? 'active',
  });
}

const PRESET_COLUMNS = {
  id: 'id',
  key: 'key',
  type: 'type',
  payload: 'payload',
  headers: 'headers',
} as const;

/** @throws OutboxError `OUTBOX_CONFIG` that names field and rule. */
export function parsed<T>(shape: z.ZodType<T>, options: unknown): T {
  const result = shape.safeParse(options, { error: unknownOptions });
  if (result.success) return result.data;
  const issues = result.error.issues.map(({ path, message }) => {
    const field = ['options', ...path.map(String)].join('.');
    return `${field}: ${message.replace(/(?<![.?])$/, '.')}`;
  });
  throw configError(issues.join(' '));
}

/** This package can be installed alone, so it cannot use the messages of `@strandline/core`. */
function unknownOptions(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== 'unrecognized_keys' || !(issue.inst instanceof z.ZodObject)) return undefined;
  const options = Object.keys(issue.inst.shape);
  const sentences = issue.keys.map((key) => {
    const nearest = closest(key, options);
    const isNear = distance(key, nearest) <= Math.max(key.length, nearest.length) / 2;
    return `${key} is not an option. ${isNear ? `Did you mean ${nearest}?` : `The options are ${options.join(', ')}.`}`;
  });
  return sentences.join(' ');
}
