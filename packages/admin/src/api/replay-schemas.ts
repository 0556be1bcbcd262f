import { z } from '@hono/zod-openapi';
import { remedyFields } from './schemas.js';

const [text, number] = [z.string(), z.number()];

export const replayPlanSchema = z
  .object({
    clears: z.boolean().describe('Whether the keys are cleared first'),
    keys: z.array(text).readonly().nullable().describe('The first 1,000; null for all keys'),
    keyCount: number.nullable(),
    events: number,
    includesLater: z.boolean().describe('The keys also get the events that commit until the run starts'),
    unfinished: z
      .enum(['continued', 'discarded'])
      .nullable()
      .describe('What becomes of an unfinished run with the same name'),
    token: text.describe('The whole plan, which any process can carry out'),
  })
  .openapi('ReplayPlan');

export const replaySchema = z
  .object({
    id: text.optional().describe('Unique to this start of the replay, also among processes'),
    name: text,
    mode: z.enum(['replay', 'rebuild']),
    selection: z
      .object({ count: number, keys: z.array(text).readonly() })
      .nullable()
      .describe('The number of selected keys, and the first ten; null for all keys'),
    state: text,
    plan: replayPlanSchema.optional().describe('For a dry run that has completed'),
    dryRun: z.boolean(),
    from: text,
    to: text,
    complete: z.boolean(),
    omissions: z.array(text).readonly(),
    tableOrder: text.nullable(),
    hasHistory: z.boolean(),
    warnings: z
      .array(text)
      .readonly()
      .optional()
      .describe('About the request, and what the handler has done'),
    position: text,
    events: number,
    plannedEvents: number.optional(),
    skipped: number,
    passedOver: number,
    inbox: z
      .object({ recorded: number, leftToPipeline: number, refusedKeys: number })
      .optional()
      .describe('For an inbox, which gets only the events that it lacks: what the replay leaves out'),
    keyCounts: z.object({ total: number, replayed: number, incomplete: number }).optional(),
    incompleteKeys: z
      .array(z.object({ key: text, reason: text }))
      .readonly()
      .optional()
      .describe('The first 1,000'),
    unsettledKeys: z
      .array(text)
      .readonly()
      .optional()
      .describe('The first 1,000 keys that are rebuilt up to an event that has failed'),
    heldKeys: number,
    retries: number,
    progress: number.nullable(),
    rate: number,
    remaining: number.nullable(),
    duration: number,
    error: z.object({ code: text, problem: text, remedy: text, ...remedyFields }).nullable(),
    failure: z
      .object({ key: text.nullable(), message: text })
      .optional()
      .describe('The key at which the handler or onReplayStart has failed, and the message of its error'),
  })
  .openapi('Replay');
