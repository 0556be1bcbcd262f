import { remedyOf, type RemedyLike, type StrandlineError } from '@strandline/core';
import { problemOf } from '@strandline/delivery';

/** Modifies the error in place, so that it keeps the class and code that programs and runbooks rely on. */
export function addToProblem(error: StrandlineError, sentences: string): StrandlineError {
  if (sentences !== '') error.message = `${problemOf(error)} ${sentences} ${error.remedy}`;
  return error;
}

/** Replaces the error's remedy. The error is modified in place, so that it keeps its class and code. */
export function setRemedy(error: StrandlineError, steps: RemedyLike): StrandlineError {
  const { remedy, commands } = remedyOf(steps);
  const message = `${problemOf(error)} ${remedy}`;
  const stack = error.stack?.replace(error.remedy, () => remedy);
  Reflect.deleteProperty(error, 'commands');
  return Object.assign(error, { message, stack, remedy }, commands && { commands });
}
