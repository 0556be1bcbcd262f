import { z } from 'zod';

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
  /** Whether the range ends where the run starts, so that it also has the events that commit until then. */
  readonly includesLater: boolean;
  /** What becomes of an unfinished run with the same name; null if there is none. */
  readonly unfinished: 'continued' | 'discarded' | null;
  /** A digest of the options. */
  readonly request: string;
  /** The instant that a time in `from` meant. */
  readonly from?: string | undefined;
  /** The instant that a time in `to` meant. */
  readonly to?: string | undefined;
}

export const planSchema = z.strictObject({
  clears: z.boolean(),
  keys: z.array(z.string()).nullable(),
  leftOut: z.array(z.strictObject({ key: z.string(), reason: z.string() })),
  omissions: z.array(z.string()),
  events: z.int().min(0),
  includesLater: z.boolean(),
  unfinished: z.enum(['continued', 'discarded']).nullable(),
  request: z.string(),
  from: z.iso.datetime().optional(),
  to: z.iso.datetime().optional(),
});
