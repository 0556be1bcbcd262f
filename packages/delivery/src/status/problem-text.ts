import { remedyOf, type RemedyLike } from '@strandline/core';
import { PROBLEMS, type Problem, type ProblemCode } from '../support/problem-codes.js';

export interface Found extends Problem {
  /** Its possible causes, where the code alone does not tell them. */
  readonly follows?: readonly ProblemCode[];
}

/** Where a problem differs from the usual one of its code. */
export interface Overrides extends Partial<Pick<Found, 'severity' | 'follows'>> {
  /** A text, a remedy with commands, or a whole error or hazard. */
  readonly action?: RemedyLike;
  readonly causeCode?: string | undefined;
}

export function problem(code: ProblemCode, message: string, overrides: Overrides = {}): Found {
  const [severity, , usual] = PROBLEMS[code];
  const { action = usual, causeCode, ...others } = overrides;
  return {
    code,
    severity,
    message,
    ...actionOf(action),
    ...(causeCode !== undefined && { causeCode }),
    ...others,
  };
}

/** A remedy as the fields of a problem, or of a key's advice. */
export function actionOf(given: RemedyLike): Pick<Problem, 'action' | 'commands'> {
  const { remedy: action, ...commands } = remedyOf(given);
  return { action, ...commands };
}

export function count(number: number, one: string, many = `${one}s`): string {
  return `${String(number)} ${number === 1 ? one : many}`;
}

export function span(seconds: number): string {
  return seconds < 600 ? `${String(Math.round(seconds))} s` : `${String(Math.round(seconds / 60))} min`;
}
