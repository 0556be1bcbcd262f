import { withoutBoundValues } from './bound-values.js';
import { readThrown, type Thrown } from './thrown.js';
import { withoutCredentials } from './without-credentials.js';

/** The most causes that are followed from one error. */
export const MAX_CAUSES = 16;
/** Characters of one cause's message, and the number that is searched for credentials. */
const LONGEST_CAUSE = 500;
const READ_OF_CAUSE = 4_096;
const CAUSED_BY = '; caused by ';
/** The end of V8's message that quotes the text which it could not parse. That may be a payload. */
const QUOTES_JSON = 'is not valid JSON';

/** The text, or its beginning and an ellipsis. */
export function cut(text: string, longest: number): string {
  return text.length <= longest ? text : `${text.slice(0, longest)}…`;
}

/** An error's `cause` and the members of an `AggregateError`, each followed by its own causes. Causes can form a cycle. */
export function causesOf(thrown: unknown): unknown[] {
  const found = new Set([thrown]);
  const follow = ({ errors, cause }: Thrown): void => {
    for (const next of [...errors, cause]) {
      if (next === undefined || found.has(next) || found.size > MAX_CAUSES) continue;
      found.add(next);
      follow(readThrown(next));
    }
  };
  follow(readThrown(thrown));
  return [...found].slice(1);
}

/**
 * Appends an error's causes to the first line of its message, as in `fetch failed; caused by connect ECONNREFUSED
 * 10.0.0.7:443`. Whatever displays, groups or searches that line then covers the whole chain. A cause adds its first line
 * without credentials, unless the message already says as much.
 */
export function withCauses(message: string, thrown: unknown): string {
  const own = firstLine(message);
  let line = own;
  for (const cause of causesOf(thrown)) {
    const parts = describe(cause).filter((part) => !line.includes(part));
    if (parts.length > 0) line += CAUSED_BY + parts.join(': ');
  }
  return (own === '' ? line.slice('; '.length) : line) + message.slice(own.length);
}

interface WithCauses {
  readonly message: string;
  readonly causes?: string;
}

/** The message of a dead letter's error as `withCauses` gives it. */
export function joinCauses({ message, causes }: WithCauses): string {
  if (causes === undefined) return message;
  const own = firstLine(message);
  return (own + CAUSED_BY).slice(own === '' ? '; '.length : 0) + causes + message.slice(own.length);
}

/** The reverse of `joinCauses`. A handler's own message may have the separator too, and then its stack has it. */
export function splitCauses<Stored extends WithCauses & { readonly stack: string }>(
  error: Stored,
): Stored & WithCauses {
  const line = firstLine(error.message);
  const parts = (`; ${line}`.startsWith(CAUSED_BY) ? `; ${line}` : line).split(CAUSED_BY);
  const first = (count: number): string => parts.slice(0, count).join(CAUSED_BY);
  let own = parts.length;
  while (own > 1 && !error.stack.includes(first(own).replace(/^; /, ''))) own -= 1;
  if (own === parts.length) return error;
  const message = first(own).replace(/^; (?=caused by )/, '') + error.message.slice(line.length);
  return { ...error, message, causes: parts.slice(own).join(CAUSED_BY) };
}

/** The first line of a result of `withCauses`, cut to about this length. The root cause comes last, and keeps up to half. */
export function cutChain(message: string, longest: number): string {
  const line = firstLine(message);
  const rootAt = line.lastIndexOf(CAUSED_BY);
  if (line.length <= longest || rootAt < 0) return cut(line, longest);
  const root = cut(line.slice(rootAt), Math.max(longest - rootAt, (longest + CAUSED_BY.length) >> 1));
  return cut(line.slice(0, rootAt), longest - Math.min(root.length, longest)) + root;
}

/** The name, code and message, as far as each adds something. Of a value other than an error or a string, see `Thrown`. */
function describe(cause: unknown): string[] {
  const { isError, name, code, message } = readThrown(cause);
  const whole = typeof cause === 'string' ? withoutBoundValues(cause) : message;
  const quotesJson = name === 'SyntaxError' && whole.endsWith(QUOTES_JSON);
  const text = quotesJson ? 'invalid JSON' : withoutCredentials(whole.slice(0, READ_OF_CAUSE));
  const line = cut(firstLine(text.trimStart()), LONGEST_CAUSE);
  const labels = [isError && name !== 'Error' ? name : '', code ?? ''];
  return [...labels.filter((label) => !line.includes(label)).map((label) => cut(label, LONGEST_CAUSE)), line];
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0] ?? '';
}
