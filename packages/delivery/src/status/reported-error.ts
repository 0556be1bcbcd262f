import { cut, remedyOf, StrandlineError, type Remedy } from '@strandline/core';
import { problemOf } from '../support/errors.js';
import type { InstanceDetails } from './instance-details.js';

/*
 * A report has 64 KiB, and its texts are cut to fit. A remedy is never cut, because half a command or statement does something else:
 * `strandline setup --reset` without its `--pipeline orders` resets every pipeline. A remedy is reported whole, or not at all.
 */

/** Bytes of JSON. The statements that create all tables of a SQL store fit. */
export const MAX_FAULT_REMEDY = 24 * 1_024;
/** Bytes of JSON for a remedy of a running pipeline, whose report also has the lists of keys. */
export const MAX_REMEDY = 4 * 1_024;
/** Characters. */
const MAX_PROBLEM_LENGTH = 2_000;

/** The fields of the remedy, or none if it is too long. */
export function wholeRemedy(given: Remedy, bytes: number): Partial<Remedy> {
  const remedy = remedyOf(given);
  return Buffer.byteLength(JSON.stringify(remedy)) <= bytes ? remedy : {};
}

/** Only our own errors have a remedy, and are known to have no secret. */
export function faultOf(error: unknown): Pick<InstanceDetails, 'fault'> {
  if (!(error instanceof StrandlineError)) return {};
  const { key, remedy } = error;
  const code = String(error.code);
  // Unlike a message, a remedy also goes into health output, which has no keys.
  const hasKey = key !== undefined && remedy.includes(key);
  return {
    fault: {
      code,
      causeCode: error.causeCode ?? code,
      message: cut(problemOf(error), MAX_PROBLEM_LENGTH),
      ...(!hasKey && wholeRemedy(error, MAX_FAULT_REMEDY)),
    },
  };
}
