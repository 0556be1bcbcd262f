// The entry `@strandline/core/schemas`. It is separate so that worker threads, which import the main entry, do not load zod.
import { z } from 'zod';
import { bytesOf, millisecondsOf } from './config/units.js';

export { nearestName } from './config/nearest-name.js';
export { invalidOptionsOf, parseConfig, safeParseConfig } from './config/parse-config.js';
export { hasReference, REFERENCE_RULE } from './config/url-references.js';

/** Lets a schema of milliseconds also accept text such as `'30s'`. Its limits apply to the converted number. */
export function duration(milliseconds: z.ZodType<number>): z.ZodType<number> {
  return withUnit(
    milliseconds,
    millisecondsOf,
    "must be a number of milliseconds or a duration such as '30s', '5m' or '7d'",
  );
}

/**
 * Lets a schema of bytes also accept text such as `'64MB'`. Its limits apply to the converted number.
 *
 * @param unit the bytes that a plain number counts in, such as 1,048,576 for an option in mebibytes
 */
export function size(bytes: z.ZodType<number>, unit = 1): z.ZodType<number> {
  const convert = (text: string): number => (/b\s*$/i.test(text) ? bytesOf(text) / unit : bytesOf(text));
  return withUnit(bytes, convert, "must be a number or a size such as '512KB' or '64MB'");
}

/** A `z.custom` for a member of a union. zod takes a failed `z.custom` for the member that was meant, and drops the others' issues. */
export function ofType<T>(isOfType: (value: unknown) => boolean, message = 'Invalid input'): z.ZodType<T, T> {
  return z.custom<T>().check(({ value, issues }) => {
    if (!isOfType(value)) issues.push({ code: 'custom', input: value, message });
  });
}

function withUnit(
  schema: z.ZodType<number>,
  convert: (text: string) => number,
  rule: string,
): z.ZodType<number> {
  return z.transform((given: unknown, context): number => {
    const value = typeof given === 'string' ? convert(given) : given;
    const result = schema.safeParse(value);
    if (result.success) return result.data;
    const isNumber = typeof value === 'number' && !Number.isNaN(value);
    // With `continue`, an enclosing union reports this issue instead of "Invalid input".
    for (const message of isNumber ? result.error.issues.map((issue) => issue.message) : [rule])
      context.issues.push({ code: 'custom', input: given, message, continue: true });
    return NaN;
  });
}
