import { hash } from 'node:crypto';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import type { LogTarget, ReplayRequest } from './options.js';
import type { ReplayPlan } from './plan.js';
import { resolveTarget, targetText } from './targets.js';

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
    includesLater: to === 'now',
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
