/** The slice of a schema library's issue that is needed to describe it; zod's fits. */
export interface ConfigIssue {
  readonly path: readonly PropertyKey[];
  readonly message: string;
}

const SECRET = /url|password|connection|secret|token|cert/i;
const CREDENTIAL = /password|secret|token|cert/i;
const SCHEME = /^(?:jdbc:)?[a-z][a-z0-9+]{0,23}:\/\//i;
const LONGEST_VALUE = 80;

/**
 * Says what is wrong with a config, one sentence per issue: the field, its value, the rule. Values that may
 * hold a credential, by their field or by their look, are left out.
 */
export function describeConfigIssues(root: string, config: unknown, issues: readonly ConfigIssue[]): string {
  return issues.map((issue) => describe(root, config, issue)).join(' ');
}

function describe(root: string, config: unknown, issue: ConfigIssue): string {
  const field = [root, ...issue.path.map(String)].join('.');
  const value = valueAt(config, issue.path);
  const secret =
    issue.path.some((part) => SECRET.test(String(part))) ||
    // A connection string in the wrong place.
    (typeof value === 'string' && value.includes('://'));
  const rule = issue.message.replace(/\.$/, '');
  if (!secret || value === undefined) return `${field} is ${printed(value)}: ${rule}.`;
  if (!rule.startsWith('must ')) return `${field} is invalid: ${rule}.`;
  // A URL's scheme is safe to print, and is often the mistake. Any part of a password is not.
  const scheme = typeof value === 'string' && !CREDENTIAL.test(field) ? SCHEME.exec(value)?.[0] : undefined;
  return `${field} ${rule}${scheme === undefined ? '' : ` (got "${scheme}…")`}.`;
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
