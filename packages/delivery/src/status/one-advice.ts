import { NO_ACTION, OUTAGE_OR_BUG, type Problem } from '../support/problem-codes.js';

const NEEDS_NONE = new RegExp(`^${NO_ACTION}(?: here)?`);

type Advice = Pick<Problem, 'action'>;

/**
 * Keeps "No action needed" from standing beside an action. A reader would take it for the verdict on the whole pipeline, so it becomes
 * "Wait" if anything that is shown with it asks for an action.
 */
export function besideActions<T extends Advice>(shown: readonly T[], others: readonly Advice[] = []): T[] {
  const needsNone = [...shown, ...others].every(({ action }) => NEEDS_NONE.test(action));
  return shown.map((one) => (needsNone ? one : { ...one, action: one.action.replace(NEEDS_NONE, 'Wait') }));
}

/**
 * A consequence of an outage, or of an error, has the advice of its cause. Its usual action would send the reader to the wrong place,
 * such as the offset store while the database is down.
 */
export function withAdviceOf(root: Problem, consequence: Problem): Problem {
  const { action, commands, causeCode } = root;
  const hasBetterRemedy = causeCode !== undefined && !['FAILED', 'QUERY_FAILED'].includes(consequence.code);
  if (!NEEDS_NONE.test(action) && action !== OUTAGE_OR_BUG && !hasBetterRemedy) return consequence;
  const { commands: _, ...fields } = consequence;
  return { ...fields, action, ...(commands && { commands }) };
}
