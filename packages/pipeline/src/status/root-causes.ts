import type { ShortError } from '@strandline/core';
import { errorText } from './error-text.js';
import type { InstanceDetails } from './instance-details.js';
import { bySeverity, type Problem, type ProblemCode } from './problem-codes.js';
import { awaitsBroker, outageOf } from './problems.js';

/** A problem as a person reads it. Unlike a `Problem` it may quote a handler's error, so it is not for health output. */
export interface RootCause extends Problem {
  /** The error behind it, with its causes. */
  readonly error: string | null;
  /** The problems that only follow from it. It has the worst of their severities. */
  readonly consequences: readonly ProblemCode[];
}

/** Folds each problem into the one that causes it. */
export function rootCausesOf(problems: readonly Problem[], details: InstanceDetails | null): RootCause[] {
  return problems
    .filter(({ causedBy }) => causedBy === undefined)
    .map((problem) => {
      const consequences = problems.filter(({ causedBy }) => causedBy === problem.code);
      const [worst = problem] = [problem, ...consequences].sort(bySeverity);
      const error = details === null ? null : errorBehind(problem.code, details);
      return {
        ...problem,
        severity: worst.severity,
        error: error && errorText(error),
        consequences: consequences.map(({ code }) => code),
      };
    })
    .sort(bySeverity);
}

function errorBehind(code: ProblemCode, details: InstanceDetails): ShortError | null {
  if (code === 'FAILED') return details.error;
  const outage = outageOf(details);
  if (code === outage?.code) return outage.error;
  if (code !== 'NOTHING_SUCCEEDS' && !(code === 'KEYS_FAILING' && awaitsBroker(details))) return null;
  // The keys of an outage that is too small to open the breaker have the same error, apart from their own names.
  const [first, ...others] = details.failing.map(({ error }) => error);
  return first !== undefined && others.every(({ name, code }) => name === first.name && code === first.code)
    ? first
    : null;
}
