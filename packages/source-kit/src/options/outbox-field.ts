import { formatJsonPath, parseJsonPath, type JsonPath } from '@strandline/core';
import { safeParseConfig } from '@strandline/core/schemas';
import { z } from 'zod';

/** A value inside a column, or a binary column shown as a UUID or as text. */
export interface ColumnField {
  /** The column's name. A field without `path` and `as` can be written as this name alone. */
  readonly column: string;
  /**
   * A path into the JSON in the column: `order.id`, `args[0].id`, `["name.with.dots"]`, or a list of names and indexes.
   * It also descends into JSON that is stored as a string or as base64.
   */
  readonly path?: string | JsonPath | undefined;
  /** Shows a binary value as a UUID or, for a key or a type, as UTF-8 text. Bytes that are neither stay hexadecimal. */
  readonly as?: 'uuid' | 'text' | undefined;
}

/** Where a part of an event comes from: a column name, or `{ column, path }`. */
export type OutboxField = string | ColumnField;

/** How a value is taken from its column. Empty for the column's own text. */
export interface Selector {
  readonly path?: JsonPath | undefined;
  readonly as?: 'uuid' | 'text' | undefined;
}

/** A validated `OutboxField`. */
export interface Field extends Selector {
  readonly column: string;
}

const PATH_RULE = 'must be a JSON path, such as order.id, args[0].id or ["name.with.dots"]';

export const jsonPathSchema: z.ZodType<JsonPath> = z.preprocess(
  (path) => (typeof path === 'string' ? (parseJsonPath(path) ?? path) : path),
  z.array(z.union([z.string(), z.int().min(0)]), PATH_RULE),
);

export function fieldSchema(column: z.ZodType<string>): z.ZodType<Field> {
  const object = z
    .strictObject(
      { column, path: jsonPathSchema.optional(), as: z.enum(['uuid', 'text']).optional() },
      {
        error: ({ code }) =>
          code === 'invalid_type' ? 'must be a string that names a column, or { column, path }' : undefined,
      },
    )
    .refine(({ path, as }) => path === undefined || as === undefined, 'must have a path or `as`, not both');
  return eitherSchema((field) =>
    typeof field === 'string' ? column.transform((name) => ({ column: name })) : object,
  );
}

/** Validates with the schema that fits the value's shape. Unlike a union, it reports that schema's own errors. */
export function eitherSchema<T>(choose: (value: unknown) => z.ZodType<T>): z.ZodType<T> {
  return z.unknown().transform((value, context) => {
    const result = safeParseConfig(choose(value), value);
    if (result.success) return result.data;
    for (const issue of result.error.issues) context.addIssue({ ...issue });
    return z.NEVER;
  });
}

/** `payload.order.id`, `id as uuid`, or the column's name. */
export function describeField({ column, path, as }: Field): string {
  if (path === undefined) return as === undefined ? column : `${column} as ${as}`;
  const text = formatJsonPath(path);
  return text.startsWith('[') ? column + text : `${column}.${text}`;
}
