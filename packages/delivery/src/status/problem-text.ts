import { PROBLEMS, type Problem, type ProblemCode } from './problem-codes.js';

export interface Found extends Problem {
  /** Its possible causes, where the code alone does not tell them. */
  readonly follows?: readonly ProblemCode[];
}

export function problem(code: ProblemCode, message: string, overrides: Partial<Found> = {}): Found {
  const [severity, , action] = PROBLEMS[code];
  return { code, severity, message, action, ...overrides };
}

export function count(number: number, one: string, many = `${one}s`): string {
  return `${String(number)} ${number === 1 ? one : many}`;
}

export function span(seconds: number): string {
  return seconds < 600 ? `${String(Math.round(seconds))} s` : `${String(Math.round(seconds / 60))} min`;
}
