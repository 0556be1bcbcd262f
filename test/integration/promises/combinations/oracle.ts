/*
 * What the manual promises about effects. It imports nothing from the product.
 *
 * Four keys fail at their first, second and last event, or not at all. Each effect must happen once and in order, and no event may
 * settle without it. A destination that does not deduplicate may see events again only after a batch has thrown, or from an inbox's
 * effect that was rolled back. Only `inbox` and `webhook` may refuse, when they are given an array.
 */
import { FAILS_AT, KEYS, ORDINALS, type Step } from './journal.js';

export type Policy = 'retry' | 'park' | 'skip' | 'halt';
export type Steps = readonly Pick<Step, 'key' | 'n'>[];

const ALL: Steps = KEYS.flatMap((key) => ORDINALS.map((n) => ({ key, n })));

const has = (steps: Steps, { key, n }: Steps[number]): boolean =>
  steps.some((step) => step.key === key && step.n === n);
const ofKey = (steps: Steps, key: string): number[] =>
  steps.filter((step) => step.key === key).map(({ n }) => n);
const text = (steps: Steps): string => KEYS.map((key) => `${key} ${ofKey(steps, key).join()}`).join('; ');

/** The events that wait for the operator while the failures last. */
export function stuckUnder(policy: Policy): Steps {
  return ALL.filter(({ key, n }) => {
    const failing = FAILS_AT[key] ?? 0;
    return policy === 'skip' ? n === failing : policy !== 'retry' && failing > 0 && n >= failing;
  });
}

/**
 * Judges a pipeline at rest, before the operator acts.
 *
 * @param kept the events that it has not settled, or has stored as dead letters
 * @param isExact false after a timeout, which also aborts the calls of healthy events
 */
export function checkRest(policy: Policy, applied: Steps, kept: Steps, isExact: boolean): void {
  const stuck = stuckUnder(policy);
  const state = `applied ${text(applied)}; kept ${text(kept)}`;
  if (ALL.some((step) => !has(applied, step) && !has(kept, step)))
    throw new Error(`settled without its effect: ${state}`);
  if (stuck.some((step) => has(applied, step))) throw new Error(`passed a failed event: ${state}`);
  if (isExact && kept.some((step) => !has(stuck, step))) throw new Error(`gave up a healthy event: ${state}`);
}

/**
 * Judges the effects at the end: each once and in order. Only a skipped event comes after the others of its key.
 *
 * @param mayRepeat a key may go back to an earlier event, and continue from there without a gap
 */
export function checkEnd(applied: Steps, skipped: Steps, mayRepeat: boolean): void {
  for (const key of KEYS) {
    const late = ofKey(skipped, key);
    // A healthy event that was skipped after a timeout may have had its effect before.
    const isJudged = (n: number): boolean => n === FAILS_AT[key] || !late.includes(n);
    const order = [...ORDINALS.filter((n) => !late.includes(n)), ...late].filter(isJudged);
    const actual = ofKey(applied, key);
    const places = actual.filter(isJudged).map((n) => order.indexOf(n));
    const follows = (place: number, index: number): boolean => {
      const next = (places[index - 1] ?? -1) + 1;
      return mayRepeat ? place <= next : place === next;
    };
    const isComplete =
      ORDINALS.every((n) => actual.includes(n)) && (places.at(-1) ?? -1) === order.length - 1;
    if (!isComplete || !places.every(follows)) throw new Error(`the key ${key} applied ${actual.join()}`);
  }
}
