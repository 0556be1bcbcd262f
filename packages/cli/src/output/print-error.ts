import { makePasteable, printable, type RemedyCommand } from '@strandline/core/remedy';
import { readThrown, withoutCredentials } from '@strandline/core';

/** Limits the output for a cyclic chain of causes. */
const MAX_CAUSE_DEPTH = 5;

interface PrintOptions {
  /** The subject of the error: `pipeline orders`, or the config file. */
  readonly where?: string | undefined;
  /** Print the stack and the causes, too. */
  readonly verbose: boolean;
  /** The pipeline that the remedy's commands are for. */
  readonly pipeline?: string | undefined;
  /** Also print a Strandline error as a line of JSON. */
  readonly json?: boolean | undefined;
}

/**
 * Formats an error. A Strandline error shows its code, problem and remedy on separate lines. Any other error is
 * unexpected, so it includes its stack trace.
 */
export function describeError(error: unknown, { where, verbose, pipeline, json }: PrintOptions): string {
  makePasteable(error, pipeline);
  const at = where === undefined ? '' : ` (${where})`;
  const lines = isStrandlineError(error)
    ? [
        `strandline: ${error.code}${error.causeCode === undefined ? '' : `, caused by ${error.causeCode}`}${at}`,
        ...ownLines(error),
      ]
    : [`strandline: unexpected error${at}`, firstLineOf(error)];
  // A broken invariant is a bug in Strandline. Print the stack, so that reporting it needs no reproduction.
  const needsStack = verbose || !isStrandlineError(error) || error.code === 'INVARIANT';
  if (needsStack && error instanceof Error) lines.push(...stackOf(error));
  return `${lines.map(printable).join('\n  ')}\n${json === true && isStrandlineError(error) ? jsonLine(error, pipeline) : ''}`;
}

function jsonLine(error: StrandlineErrorShape, pipeline: string | undefined): string {
  const { code, causeCode = code, remedy, commands = [] } = error;
  const fields = { code, causeCode, pipeline: pipeline ?? null, problem: problemOf(error), remedy, commands };
  return `${JSON.stringify({ error: fields })}\n`;
}

function problemOf({ message, remedy }: StrandlineErrorShape): string {
  return message.endsWith(remedy) ? message.slice(0, -remedy.length).trimEnd() : message;
}

/** Errors are recognized by shape, because a config may import another copy of strandline with its own classes. */
interface StrandlineErrorShape extends Error {
  readonly code: string;
  readonly remedy: string;
  readonly commands?: readonly RemedyCommand[];
  readonly causeCode?: string;
  readonly position?: string;
  readonly key?: string;
}

export function isStrandlineError(error: unknown): error is StrandlineErrorShape {
  if (!(error instanceof Error)) return false;
  const { code, remedy } = error as Partial<StrandlineErrorShape>;
  return typeof code === 'string' && typeof remedy === 'string';
}

function ownLines(error: StrandlineErrorShape): string[] {
  const { remedy, position, key } = error;
  const location = [
    ...(position === undefined ? [] : [`position ${position}`]),
    ...(key === undefined ? [] : [`key ${key}`]),
  ];
  // Only a remedy has lines of its own. A line feed in the problem comes from a key, a name or a server.
  return [
    problemOf(error),
    ...(location.length === 0 ? [] : [`At ${location.join(', ')}.`]),
    ...remedy.split('\n'),
  ];
}

function stackOf(error: Error): string[] {
  const lines = framesOf(error);
  let { cause } = error;
  for (let depth = 0; depth < MAX_CAUSE_DEPTH && cause !== undefined; depth += 1) {
    lines.push(`caused by ${firstLineOf(cause)}`);
    if (!(cause instanceof Error)) break;
    lines.push(...framesOf(cause));
    cause = cause.cause;
  }
  return lines.map(withoutCredentials);
}

/**
 * The first line of a third-party error. Later lines may quote a config's source or a statement's parameters. A thrown
 * value that is not an error may be a payload, so only its type is shown.
 */
export function firstLineOf(error: unknown): string {
  if (typeof error === 'string') return withoutCredentials(firstLine(error));
  if (!(error instanceof Error)) return `a non-Error value was thrown (${typeof error})`;
  const text = firstLine(readThrown(error).message);
  return withoutCredentials(text === '' ? error.name : `${error.name}: ${text}`);
}

/** The frames of an error's stack, without the message above them. */
function framesOf(error: Error): string[] {
  return (readThrown(error).stack ?? '').split('\n').filter((line) => /^\s+at /.test(line));
}

function firstLine(text: string): string {
  return (text.trim().split('\n', 1)[0] ?? '').trim();
}
