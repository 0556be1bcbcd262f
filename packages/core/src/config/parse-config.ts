import { z } from 'zod';
import { invalidOptions, type InvalidOption } from './config-issues.js';
import { referenceIssues } from './url-references.js';

/** A list that repeats one mistake can have any number of issues. */
const MAX_ISSUES = 20;

const INVALID_OPTIONS = new WeakMap<object, readonly InvalidOption[]>();

/**
 * Validates the options of a factory. Whatever the schema, it refuses a URL with an unexpanded reference.
 *
 * @param root the name of the options in messages, such as `postgres`
 * @param errorOf creates the error to throw
 */
export function parseConfig<T>(
  root: string,
  schema: z.ZodType<T>,
  config: unknown,
  errorOf: (problem: string) => Error,
): T {
  const result = safeParseConfig(schema, config);
  const references = referenceIssues(config);
  if (result.success && references.length === 0) return result.data;
  // A reference is also the reason why its URL is malformed.
  const issues = references.length > 0 ? references : (result.error?.issues ?? []);
  const invalid = invalidOptions(root, config, issues.slice(0, MAX_ISSUES));
  const error = errorOf(invalid.map(({ message }) => message).join(' '));
  INVALID_OPTIONS.set(error, invalid);
  throw error;
}

/** The options that `parseConfig` refused with this error. Empty for any other error. */
export function invalidOptionsOf(error: unknown): readonly InvalidOption[] {
  return (error instanceof Error ? INVALID_OPTIONS.get(error) : undefined) ?? [];
}

/** `safeParse` for a schema that validates a part of a config by itself, and passes the issues on. */
export function safeParseConfig<T>(schema: z.ZodType<T>, value: unknown): z.ZodSafeParseResult<T> {
  return schema.safeParse(value, { error: addValidOptions });
}

/** Only an error map sees the schema that raised an issue. zod copies the added field to the final issue. */
function addValidOptions(issue: z.core.$ZodRawIssue): undefined {
  if (issue.code === 'unrecognized_keys' && issue.inst instanceof z.ZodObject)
    Object.assign(issue, { options: Object.keys(issue.inst.shape) });
}
