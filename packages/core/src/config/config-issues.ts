import { nearestName } from './nearest-name.js';

/** The slice of a zod issue that is needed to describe it. */
export interface ConfigIssue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
  readonly code?: string;
  /** The expected type. */
  readonly expected?: unknown;
  /** The values of an enumeration. */
  readonly values?: readonly unknown[];
  /** The unknown options of an object. */
  readonly keys?: readonly string[];
  /** The valid options of an object, or the discriminators of a union. */
  readonly options?: readonly unknown[] | undefined;
  /** The issues of each member of a union. */
  readonly errors?: readonly (readonly ConfigIssue[])[];
}

export interface InvalidOption {
  readonly path: readonly PropertyKey[];
  /** The option takes no value of this type. */
  readonly isWrongType: boolean;
  /** Names the option and the rule. A value that may hold a credential, by its option or its content, is left out. */
  readonly message: string;
}

const CREDENTIAL = /password|passphrase|secret|token|credentials|cert|(tls|ssl)\.(key|pfx)|sasl/i;
/** Options in which a user may write a credential, by design or by mistake. */
const SENSITIVE = /url|connection|proxy|\.(tls|ssl|brokers)$|(?<!\.outbox)\.headers$/i;
/** A URL, `user:password@host`, a signing secret or PEM text. */
const SECRET_TEXT = /:\/\/|:.*@|whsec_|whsk_|-----BEGIN/;
const SCHEME = /^(?:jdbc:)?[a-z][a-z0-9+]{0,23}:\/\//i;
const OPTION_NAME = /^[\p{L}\p{N}_. -]{1,40}$/u;
const LONGEST_VALUE = 80;

/** Describes what is wrong with a config. `root` is its name in the messages. */
export function invalidOptions(
  root: string,
  config: unknown,
  issues: readonly ConfigIssue[],
): InvalidOption[] {
  const specific = issues.flatMap((issue) => withinUnion(issue));
  const missing = new Set(
    specific.filter(({ path }) => valueAt(config, path) === undefined).map(({ path }) => fieldName(path)),
  );
  const meant = new Set(specific.flatMap((issue) => intendedFields(issue, missing)));
  return specific.flatMap((issue): InvalidOption[] => {
    const { path, keys } = issue;
    if (keys !== undefined)
      return keys.map((key) => ({
        path: [...path, key],
        isWrongType: false,
        message: describeUnknown(
          fieldName([root, ...path]),
          key,
          choicesOf(issue),
          intendedName(issue, key, missing),
        ),
      }));
    const value = valueAt(config, path);
    // A misspelled option is also missing, which needs no second message.
    if (value === undefined && meant.has(fieldName(path))) return [];
    const message = describeValue(fieldName([root, ...path]), value, issue);
    return [{ path, isWrongType: isWrongType(issue), message }];
  });
}

/** Replaces the issue of a union by those of the member that the value most resembles, if there is one. */
function withinUnion(issue: ConfigIssue): readonly ConfigIssue[] {
  const members = (issue.errors ?? []).map((member) => member.flatMap((inner) => withinUnion(inner)));
  const [best] = members
    .filter((member) => !member.some(rejectsWholeValue))
    .toSorted((a, b) => mistakesIn(a) - mistakesIn(b));
  if (best !== undefined) return best.map((inner) => ({ ...inner, path: [...issue.path, ...inner.path] }));
  if (members.length === 0) return [issue];
  const all = members.flat();
  const message = issue.message === 'Invalid input' ? unionRule(all) : issue.message;
  return [{ ...issue, message, values: all.flatMap(({ values }) => values ?? []) }];
}

function rejectsWholeValue(issue: ConfigIssue): boolean {
  return issue.path.length === 0 && (issue.code === 'custom' || isWrongType(issue));
}

function isWrongType({ code, expected }: ConfigIssue): boolean {
  return code === 'invalid_type' ? expected !== 'int' : code === 'invalid_value' || code === 'invalid_union';
}

function mistakesIn(issues: readonly ConfigIssue[]): number {
  return (
    issues.flatMap(({ keys }) => keys ?? ['']).length -
    issues.flatMap((issue) => intendedFields(issue, new Set())).length
  );
}

/** `must be a number or Infinity` */
function unionRule(issues: readonly ConfigIssue[]): string {
  const kinds = issues.flatMap(({ values, expected, message }) => {
    if (values !== undefined && values.length > 0) return values.map(printed);
    if (typeof expected === 'string') return TYPE_NAMES[expected] ?? `a ${expected}`;
    return message.startsWith('must be ') ? message.slice('must be '.length) : 'an object';
  });
  return `must be ${[...new Set(kinds)].join(' or ')}`;
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  array: 'a list',
  boolean: 'true or false',
  null: 'null',
  object: 'an object',
  record: 'an object',
};

/** The options that an issue's unknown ones are probably misspellings of. */
function intendedFields(issue: ConfigIssue, missing: ReadonlySet<string>): string[] {
  const names = (issue.keys ?? []).flatMap((key) => intendedName(issue, key, missing) ?? []);
  return names.map((name) => fieldName([...issue.path, name]));
}

/** A required option that is missing is a likelier meaning than a closer one that is optional. */
function intendedName(issue: ConfigIssue, key: string, missing: ReadonlySet<string>): string | undefined {
  const choices = choicesOf(issue);
  const required = choices.filter((name) => missing.has(fieldName([...issue.path, name])));
  return nearestName(key, required) ?? nearestName(key, choices);
}

function choicesOf({ options, values }: ConfigIssue): string[] {
  return (options ?? values ?? []).filter((choice) => typeof choice === 'string');
}

function describeUnknown(
  parent: string,
  key: string,
  options: readonly string[],
  nearest: string | undefined,
): string {
  const list = options.length === 0 ? '' : ` The options are ${options.join(', ')}.`;
  // A forgotten name or separator turns a value into a key.
  if (!OPTION_NAME.test(key) || SECRET_TEXT.test(key))
    return `${parent} has an unknown option, whose name is not shown because it may be a secret.${list}`;
  return `${parent}.${key} is not an option.${nearest === undefined ? list : ` Did you mean ${nearest}?`}`;
}

function describeValue(field: string, value: unknown, issue: ConfigIssue): string {
  const text = typeof value === 'string' ? value : '';
  const rule = issue.message.replace(/\.$/, '');
  const isCredential = CREDENTIAL.test(field);
  const isSecret = isCredential || SENSITIVE.test(field) || SECRET_TEXT.test(text);
  const hint = hintFor(text, issue);
  if (!isSecret || value === undefined) return `${field} is ${printed(value)}: ${rule}.${hint}`;
  if (!rule.startsWith('must ')) return `${field} is invalid: ${rule}.${hint}`;
  // A URL's scheme is safe to print, and is often the mistake. Any part of a password is not.
  const scheme = isCredential ? undefined : SCHEME.exec(text)?.[0];
  return `${field} ${rule}${scheme === undefined ? '' : ` (got "${scheme}…")`}.${hint}`;
}

function hintFor(text: string, issue: ConfigIssue): string {
  if (/^(['"]).*\1$/s.test(text))
    return ' The value begins and ends with a quote: remove both, because docker --env-file keeps them.';
  const nearest = nearestName(text, choicesOf(issue));
  return nearest === undefined ? '' : ` Did you mean ${nearest}?`;
}

function fieldName(path: readonly PropertyKey[]): string {
  return path.map(String).join('.');
}

function valueAt(config: unknown, path: readonly PropertyKey[]): unknown {
  let value = config;
  for (const part of path) {
    if (typeof value !== 'object' || value === null) return undefined;
    value = (value as Record<PropertyKey, unknown>)[part];
  }
  return value;
}

function printed(value: unknown): string {
  if (value === undefined) return 'missing';
  if (typeof value === 'function') return 'a function';
  if (typeof value === 'object' && value !== null) return Array.isArray(value) ? 'a list' : 'an object';
  // NaN, Infinity, bigints and symbols have no JSON.
  const hasNoJson = typeof value === 'number' || typeof value === 'bigint' || typeof value === 'symbol';
  const text = hasNoJson ? String(value) : JSON.stringify(value);
  return text.length > LONGEST_VALUE ? `${text.slice(0, LONGEST_VALUE)}…` : text;
}
