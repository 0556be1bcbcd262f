import { withoutBoundValues } from './bound-values.js';

/** What was thrown, as texts. */
export interface Thrown {
  /** Whether it was an error. Another value may be a payload, so only its type is told, and a `code` and `message` that are strings. */
  readonly isError: boolean;
  /** The error's name, or the type of what is none. */
  readonly name: string;
  readonly message: string;
  readonly code: string | null;
  readonly stack: string | null;
  /** As it is: undefined when there is none. */
  readonly cause: unknown;
  /** The first members of an `AggregateError`, with which Node reports that every address of a host has failed. */
  readonly errors: readonly unknown[];
}

const MAX_MEMBERS = 8;

const FRAME = /^\s+at .*[\d)]$/;

/** Like `readVerbatim`, but fit to be reported: the message and the stack lack the values of a failed statement. */
export function readThrown(thrown: unknown): Thrown {
  const read = readVerbatim(thrown);
  // Our own errors have no values, and their remedies have statements.
  if (typeof fieldOf(thrown, 'remedy') === 'string') return read;
  const { name, code, stack } = read;
  const facts = {
    name,
    code,
    severity: fieldOf(thrown, 'severity'),
    sqlMessage: fieldOf(thrown, 'sqlMessage'),
  };
  const message = withoutBoundValues(read.message, facts);
  if (stack === null) return { ...read, message };
  // A stack keeps the message with which its error was created, and MikroORM appends the driver's stack to its own.
  // The usual heading is cut off first, because a search for a long, repetitive message can take seconds.
  const heading = `${name}: ${read.message}`;
  const rest = stack.slice(stack.startsWith(heading) ? heading.length : 0).replaceAll(read.message, '');
  if (message === read.message && withoutBoundValues(rest) === rest) return read;
  const frames = rest.split('\n').filter((line) => FRAME.test(line) && !read.message.includes(line));
  return { ...read, message, stack: [`${name}: ${message}`, ...frames].join('\n') };
}

/**
 * Reads what was thrown, and never throws. Whoever throws chooses what it is: clients fill errors with what a server has
 * answered, so that a message may be a record and a name be missing, and a field may throw when it is read.
 */
export function readVerbatim(thrown: unknown): Thrown {
  if (!isError(thrown)) {
    // Some clients report errors as plain objects.
    const [code, message] = [textOf(fieldOf(thrown, 'code')), textOf(fieldOf(thrown, 'message'))];
    const name = (code ?? message) === null ? typeof thrown : 'Error';
    return { isError: false, name, message: message ?? '', code, stack: null, cause: undefined, errors: [] };
  }
  const [code, stack] = [fieldOf(thrown, 'code'), fieldOf(thrown, 'stack')];
  return {
    isError: true,
    name: textOf(fieldOf(thrown, 'name')) ?? 'Error',
    message: textOf(fieldOf(thrown, 'message')) ?? '(the error message is not a string)',
    code: typeof code === 'number' ? String(code) : textOf(code),
    stack: textOf(stack),
    cause: fieldOf(thrown, 'cause'),
    errors: membersOf(thrown),
  };
}

/** Only errors count, because validators keep the offending values in a field of the same name. */
function membersOf(error: Error): unknown[] {
  try {
    const errors = fieldOf(error, 'errors');
    return Array.isArray(errors) ? errors.slice(0, MAX_MEMBERS).filter(isError) : [];
  } catch {
    return [];
  }
}

function isError(thrown: unknown): thrown is Error {
  try {
    return thrown instanceof Error;
  } catch {
    return false;
  }
}

function fieldOf(error: unknown, name: string): unknown {
  try {
    return (error as Record<string, unknown>)[name];
  } catch {
    return undefined;
  }
}

function textOf(value: unknown): string | null {
  return typeof value === 'string' ? value : null;
}
