import { cut, readThrown, timedBy, type Failure, type LetterError, type Strand } from '@strandline/core';

/** Characters that are kept: errors of some libraries carry whole documents. */
const LONGEST_MESSAGE = 4_096;
const LONGEST_STACK = 16_384;
const DEEPEST_CAUSE = 5;

/** What is kept of an error, whatever was thrown. */
export function letterError(thrown: unknown): LetterError {
  const { isError, name, message, code } = readThrown(thrown);
  const said = isError ? message : textOf(thrown);
  return {
    name: isError ? name : 'Error',
    message: cut(said, LONGEST_MESSAGE),
    code,
    stack: cut(stacks(thrown, said).join('\ncaused by '), LONGEST_STACK),
  };
}

/** Of what is no error the letter keeps the text: it is the handler's to choose. */
function textOf(thrown: unknown): string {
  try {
    return String(thrown);
  } catch {
    return `(a value of type ${typeof thrown} that cannot be printed)`;
  }
}

function stacks(thrown: unknown, said: string): string[] {
  const all: string[] = [];
  for (let at = readThrown(thrown); at.isError && all.length < DEEPEST_CAUSE; at = readThrown(at.cause))
    all.push(at.stack ?? `${at.name}: ${at.message}`);
  return all.length === 0 ? [`Error: ${said}`] : all;
}

/** The stored form of a live head's failures, with monotonic times converted to wall-clock times. */
export function failureOf(strand: Strand, error: unknown): Failure {
  const now = Date.now() - performance.now();
  const at = (time: number): string => new Date(now + time).toISOString();
  return {
    error: letterError(error),
    attempts: strand.attempt,
    firstFailedAt: at(strand.firstFailedAt),
    lastFailedAt: at(strand.lastFailedAt),
    history: timedBy(strand.failureHistory, at),
  };
}

/** Null for a head that has not failed. */
export function lastFailureOf(strand: Strand): Failure | null {
  return Number.isNaN(strand.firstFailedAt) ? null : failureOf(strand, strand.lastError);
}
