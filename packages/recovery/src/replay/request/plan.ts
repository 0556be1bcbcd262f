import { hash } from 'node:crypto';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import { z } from 'zod';
import type { LogTarget, ReplayRequest } from './options.js';
import { resolveTarget, targetText } from './targets.js';

export interface IncompleteKey {
  readonly key: string;
  readonly reason: string;
}

/**
 * What a replay or rebuild would do, from the summary of its dry run. Pass it as `plan` with the same options, in any process,
 * to do exactly that. The plan fixes the keys, and each of them still gets the events that have committed since.
 */
export interface ReplayPlan {
  /** Whether the keys are cleared first. */
  readonly clears: boolean;
  /** Null for all keys. */
  readonly keys: readonly string[] | null;
  /** The selected keys that are left as they are. */
  readonly leftOut: readonly IncompleteKey[];
  /** Sentences that say why keys may be missing from `keys`. */
  readonly omissions: readonly string[];
  /** The number of events that the dry run has found. */
  readonly events: number;
  /** What becomes of an unfinished run with the same name; null if there is none. */
  readonly unfinished: 'continued' | 'discarded' | null;
  /** A digest of the options. */
  readonly request: string;
  /** The instants that the times in `from` and `to` meant. */
  readonly from?: string | undefined;
  readonly to?: string | undefined;
}

export const planSchema = z.strictObject({
  clears: z.boolean(),
  keys: z.array(z.string()).nullable(),
  leftOut: z.array(z.strictObject({ key: z.string(), reason: z.string() })),
  omissions: z.array(z.string()),
  events: z.int().min(0),
  unfinished: z.enum(['continued', 'discarded']).nullable(),
  request: z.string(),
  from: z.iso.datetime().optional(),
  to: z.iso.datetime().optional(),
});

/** The part of a plan that is known before any event is read. */
export type PlanTerms = Omit<ReplayPlan, 'keys' | 'leftOut' | 'omissions' | 'events'>;

/** Whether the request calls `onReplayStart`, or has its destination clear the keys. */
export function clearsKeys({ mode, former }: Pick<ReplayRequest, 'mode' | 'former'>): boolean {
  return mode === 'rebuild' || former === 'lenient';
}

/** Throws `REPLAY_BOOKMARK`. */
export async function termsOf(
  request: ReplayRequest,
  config: PipelineConfig,
  isUnfinished: boolean,
): Promise<PlanTerms> {
  const { mode, name, from, to, filter, keys, handlerName, restart, fromTable, allowIncomplete } = request;
  const textOf = async (target: LogTarget | 'earliest' | 'now'): Promise<string> =>
    typeof target === 'string' ? target : targetText(await resolveTarget(target, config));
  const selection = typeof keys === 'object' && 'since' in keys ? await textOf(keys.since) : keys;
  const range = [await textOf(from), await textOf(to), filter.key, filter.type, selection];
  const options = [config.name, mode, name, handlerName, restart, fromTable, allowIncomplete];
  return {
    clears: clearsKeys(request),
    unfinished: isUnfinished ? (restart ? 'discarded' : 'continued') : null,
    request: hash('sha256', JSON.stringify([...options, ...range])).slice(0, 32),
    ...(typeof from === 'object' && 'time' in from && { from: from.time }),
    ...(typeof to === 'object' && 'time' in to && { to: to.time }),
  };
}

/** Gives a request the instants of its plan, since `2h ago` is later by now. Throws `PLAN_CHANGED` if other terms differ. */
export function underPlan(request: ReplayRequest, terms: PlanTerms): ReplayRequest {
  const { plan, name } = request;
  if (plan === undefined) return request;
  if (plan.request !== terms.request)
    throw planChanged('It was made with other options, or one of its bookmarks has moved.');
  if (plan.unfinished !== terms.unfinished || plan.clears !== terms.clears)
    throw planChanged(`Another run with the name ${name} has begun or ended since.`);
  return { ...request, from: atInstant(request.from, plan.from), to: atInstant(request.to, plan.to) };
}

export function planChanged(reason: string): PipelineError {
  return new PipelineError(
    'PLAN_CHANGED',
    `The plan no longer holds. ${reason} Nothing was changed.`,
    'Make a new plan, and check it.',
  );
}

function atInstant<End extends string>(target: LogTarget | End, time: string | undefined): LogTarget | End {
  return typeof target === 'object' && 'time' in target && time !== undefined ? { ...target, time } : target;
}
