import type { StandardSchemaV1 } from '@standard-schema/spec';
import { storedFormOf } from './stored-forms.js';

const LISTED_ISSUES = 5;
/** Any other property name may be data, such as an email address that is the key of a record. */
const FIELD_NAME = /^(?!.*\d{4})[\p{L}_$@][\p{L}\d_$ -]*$/u;
const TYPE_NAME = /^(?:an? )?(string|number|int|boolean|object|array|date|bigint|null)$/i;
const RULE_NAME = /^[a-z_]{1,32}$/;
const BY_SIZE = ' (an integer is a bigint only beyond the safe range, and z.coerce.bigint() accepts both)';

/**
 * Names the fields that a Standard Schema has rejected, and their rules. Validators quote values in their messages and keep
 * them in their issues, so neither is passed on. A schema that no stored payload can match, such as `z.date()`, gets its working form.
 */
export function describeIssues(payload: unknown, issues: readonly StandardSchemaV1.Issue[]): string {
  const problems = [...new Set(issues.flatMap((issue) => describeIssue(payload, issue)))];
  const unlisted = problems.length - LISTED_ISSUES;
  return [
    ...problems.slice(0, LISTED_ISSUES),
    ...(unlisted > 0 ? [`and ${String(unlisted)} more`] : []),
    ...new Set(issues.flatMap(storedForms)),
  ].join('; ');
}

/** The non-standard fields in which zod and valibot name the failed rule. */
interface IssueDetails extends StandardSchemaV1.Issue {
  readonly code?: unknown;
  readonly type?: unknown;
  readonly expected?: unknown;
  readonly received?: unknown;
  readonly keys?: unknown;
}

function storedForms({ expected, received }: IssueDetails): string[] {
  // Only a schema that converts the text already can have made an invalid date of it.
  const form =
    typeof received === 'string' && received.includes('Invalid Date') ? undefined : storedFormOf(expected);
  return form === undefined ? [] : [form];
}

function describeIssue(payload: unknown, { path = [], code, type, expected, keys }: IssueDetails): string[] {
  const segments = Array.from(path, (segment) => (typeof segment === 'object' ? segment.key : segment));
  if (code === 'unrecognized_keys' && Array.isArray(keys))
    return keys.map((key: string) => `${fieldName([...segments, key])} is not allowed`);
  const field = fieldName(segments);
  const value = segments.reduce(memberOf, payload);
  if (value === undefined) return [`${field} is missing`];
  const typeName = typeof expected === 'string' ? TYPE_NAME.exec(expected)?.[1] : undefined;
  if (typeName !== undefined) {
    const name = typeName.toLowerCase();
    const isOfSize =
      name === 'bigint' || (typeof value === 'bigint' && (name === 'number' || name === 'int'));
    return [`${field} must be of type ${name}${isOfSize ? BY_SIZE : ''}`];
  }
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
