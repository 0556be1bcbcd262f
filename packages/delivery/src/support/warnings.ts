import { advise, remedyOf, StrandlineError, warning, type RemedyLike } from '@strandline/core';
import { errorFields } from './error-fields.js';
import { PROBLEMS, type ProblemCode } from './problem-codes.js';

/** The `code` and `remedy` of a log line about something that `status` reports as this problem. */
export function problemWarning(code: ProblemCode, remedy?: RemedyLike): object {
  return warning(code, remedy ?? advise`${PROBLEMS[code][2]}.`);
}

/** The fields of a log line about an error that needs an action: `err`, and the code and remedy of one of our own. */
export function errorWarning(error: unknown): object {
  const err = errorFields(error);
  if (!(error instanceof StrandlineError)) return { err };
  const { causeCode } = error;
  return { code: String(error.code), ...(causeCode !== undefined && { causeCode }), ...remedyOf(error), err };
}
