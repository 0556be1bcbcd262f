import type { StrandlineError } from '@strandline/core';
import { problemOf } from '@strandline/delivery';

/** Modifies the error in place, so that it keeps the class and code that programs and runbooks rely on. */
export function addToProblem(error: StrandlineError, sentences: string): StrandlineError {
  if (sentences !== '') error.message = `${problemOf(error)} ${sentences} ${error.remedy}`;
  return error;
}
