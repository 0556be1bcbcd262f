import type { DeadLetter, DeadLetterFilter, Duration } from '@strandline/core';
import { z } from 'zod';
import { validated } from '../../config/validation.js';
import { count } from '../../status/problem-text.js';
import { PipelineError } from '../../support/errors.js';

/** The most keys that a plan names, and that a request may name. A plan must fit in the body of a request. */
export const PLANNED_KEYS = 1_000;

export type DeadLetterAction = 'retry' | 'skip' | 'discard';

/** A `DeadLetterFilter` whose `olderThan` may have a unit. */
export interface DeadLetterQuery extends Omit<DeadLetterFilter, 'olderThan'> {
  readonly olderThan?: Duration;
  /** The name that `groups.by` gives the event. No index has it, so all dead letters that match otherwise are read. */
  readonly group?: string;
}

/**
 * What an operator asks for.
 *
 * - `retry` releases the keys whose waiting dead letters match. Only with `state: 'skipped'` does it deliver skipped ones.
 * - `skip` takes only `key` and `letter`, and skips the key's first waiting dead letter.
 * - `discard` needs `key`, `keys` or `group`, and takes the waiting and skipped dead letters that match.
 */
export interface DeadLetterRequest extends DeadLetterQuery {
  readonly action: DeadLetterAction;
  /** Up to 1,000 keys, in place of `key`. */
  readonly keys?: readonly string[];
  /** For a skip, the id of the dead letter that is expected to be first. If another is, the plan is empty. */
  readonly letter?: string;
}

export interface PlannedKey {
  readonly key: string;
  /** The numbers of its dead letters in the plan, by their present state. */
  readonly waiting: number;
  readonly skipped: number;
}

/** What an action would do. It is plain JSON, and any process of the pipeline can carry it out. */
export interface DeadLetterPlan {
  readonly request: DeadLetterRequest;
  /** The plan in a sentence or two, without the keys. The text may change between releases. */
  readonly summary: string;
  /** The first 1,000 of `keyCount` keys. */
  readonly keys: readonly PlannedKey[];
  readonly keyCount: number;
  /** The number of dead letters, and of the skipped ones among them. */
  readonly events: number;
  readonly skipped: number;
  /** It delivers skipped events, which then come after later events of their keys. */
  readonly outOfOrder: boolean;
  /** For a skip, the dead letter's id, and the id and type of its event. */
  readonly first: { readonly letter: string; readonly id: string; readonly type: string | null } | null;
  /** ISO 8601 UTC. `olderThan` counts back from here. */
  readonly plannedAt: string;
  /** The highest id in the plan. A dead letter that is stored later has a higher one, and is never touched. */
  readonly through: string;
  /** Covers each dead letter with its state, and whether its key has been retried. */
  readonly digest: string;
}

/** What an action has done. */
export interface DeadLetterReport {
  readonly plan: DeadLetterPlan;
  /** The number of dead letters that were retried, skipped or discarded. */
  readonly events: number;
  /** The keys that continue now, unless they are held. */
  readonly released: readonly string[];
  /** For a skip, the dead letter. */
  readonly skipped: DeadLetter | null;
  /**
   * Keys whose delivery did not stop within a few seconds, because a handler call went on or the owner did not reply. Events that
   * were skipped or discarded may still have reached the handler, and then count as handled.
   */
  readonly unconfirmed: readonly string[];
}

const text = z.string().optional();
const requestSchema = z.strictObject({
  action: z.enum(['retry', 'skip', 'discard']),
  key: text,
  keys: z.array(z.string()).max(PLANNED_KEYS).optional(),
  group: text,
  type: text,
  error: text,
  state: z.enum(['waiting', 'handled', 'skipped', 'discarded']).optional(),
  olderThan: z.union([z.number(), z.string()]).optional(),
  letter: text,
});

const planSchema = z.looseObject({
  keys: z.array(z.object({ key: z.string(), waiting: z.number(), skipped: z.number() })),
  events: z.number(),
  plannedAt: z.iso.datetime(),
  through: z.string().regex(/^\d+$/),
  digest: z.string(),
});

/** Returns it without its undefined fields. Throws `PIPELINE_CONTROL`. */
export function checkedRequest(given: DeadLetterRequest): DeadLetterRequest {
  const parsed = validated(requestSchema, given, 'dead letters', 'PIPELINE_CONTROL', 'Correct the request.');
  const { action, key, keys, group, letter, ...others } = parsed;
  const isNarrowed = Object.values({ keys, group, ...others }).some((value) => value !== undefined);
  if (key !== undefined && keys !== undefined)
    throw refusal('The request has both key and keys.', 'Name all keys in keys.');
  if (action === 'skip' ? key === undefined || isNarrowed : letter !== undefined)
    throw refusal(
      'A skip takes a key and no filter, and only a skip takes a letter.',
      'Correct the request.',
    );
  if (action === 'discard' && (key ?? keys ?? group) === undefined)
    throw refusal('The discard names no key and no group.', 'Name the keys or the group.');
  // It is also what an unset shell variable gives.
  if (action === 'discard' && group === '')
    throw refusal(
      'The events without a group may belong to any tenant, so they cannot be discarded as a group.',
      'Name a group, or discard them by key.',
    );
  const defined = Object.entries(parsed).filter(([, value]) => value !== undefined);
  return Object.fromEntries(defined) as unknown as DeadLetterRequest;
}

/** Throws `PIPELINE_CONTROL`. */
export function checkPlan(plan: DeadLetterPlan): void {
  validated(planSchema, plan, 'plan', 'PIPELINE_CONTROL', 'Pass the plan as it was returned.');
}

export function summaryOf({
  request: { action },
  keyCount,
  events,
  skipped,
}: Pick<DeadLetterPlan, 'request' | 'keyCount' | 'events' | 'skipped'>): string {
  const waiting = events - skipped;
  const keys = count(keyCount, 'key');
  if (events === 0) return `No dead letter matches, so there is nothing to ${action}.`;
  if (action === 'skip')
    return 'Skips 1 event, the first waiting dead letter of its key. The later events of the key then run.';
  if (action === 'discard')
    return (
      `Discards ${count(events, 'dead letter')} of ${keys}: ${String(waiting)} waiting and ${String(skipped)} skipped. ` +
      'They will never be handled. Events that come later are not touched.'
    );
  if (skipped === 0) return `Retries ${count(waiting, 'waiting dead letter')} of ${keys}, in order.`;
  const before =
    waiting === 0 ? '' : ` It first retries ${count(waiting, 'waiting dead letter')} of the same keys.`;
  return `Delivers ${count(skipped, 'skipped event')} of ${keys} out of order, after later events of the same key.${before}`;
}

export function planChanged(action: DeadLetterAction): PipelineError {
  return new PipelineError(
    'PLAN_CHANGED',
    `The plan no longer holds: since it was made, some of its events were retried, delivered, skipped or discarded. The ${action} has changed nothing.`,
    'Look at the key again. If the action is still needed, start it again and check its new plan.',
  );
}

export function refusal(problem: string, remedy: string): PipelineError {
  return new PipelineError('PIPELINE_CONTROL', problem, remedy);
}
