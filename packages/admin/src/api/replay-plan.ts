import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { ReplayPlan } from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import type { replayPlanSchema } from './replay-schemas.js';
import type { z } from './route-helpers.js';

type PlanView = z.infer<typeof replayPlanSchema>;

export const LISTED_KEYS = 1_000;
const MAX_PLAN_BYTES = 64 * 1_024 * 1_024;

/** No process stores a plan, so the client carries it. It is packed, because a response abbreviates keys, and a request is limited. */
export function planView(plan: ReplayPlan): PlanView {
  const { clears, keys, events, includesLater, unfinished } = plan;
  const token = deflateRawSync(JSON.stringify(plan)).toString('base64url');
  const listed = { keys: keys?.slice(0, LISTED_KEYS) ?? null, keyCount: keys?.length ?? null };
  return { clears, ...listed, events, includesLater, unfinished, token };
}

/** The pipeline validates the fields. Throws `ADMIN_REQUEST`. */
export function planIn({ token }: Pick<PlanView, 'token'>): ReplayPlan {
  try {
    const text = inflateRawSync(Buffer.from(token, 'base64url'), { maxOutputLength: MAX_PLAN_BYTES });
    return JSON.parse(text.toString()) as ReplayPlan;
  } catch {
    throw new AdminError(
      'ADMIN_REQUEST',
      'The plan is damaged.',
      'Send the plan exactly as the dry run has returned it.',
    );
  }
}
