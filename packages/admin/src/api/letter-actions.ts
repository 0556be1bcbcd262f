import { isDeepStrictEqual } from 'node:util';
import { millisecondsOf, type Controls } from '@strandline/core';
import {
  shortKey,
  type DeadLetterPlan,
  type DeadLetterReport,
  type DeadLetterRequest,
  type Pipeline,
} from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import { age, AGE, deadLettersOf, filter, ID_PATTERN, viewOf } from './dead-letters.js';
import { holdsAmong } from './holds.js';
import { addChange, keyText, z, type Api, type ApiDependencies } from './route-helpers.js';
import { deadLetterSchema } from './schemas.js';

const tag = 'letters';
const [text, number] = [z.string(), z.number()];
const keyList = z.array(text);

export const letterPlanSchema = z
  .object({
    request: z.object({
      action: z.enum(['retry', 'skip', 'discard']),
      ...filter,
      keys: z.array(keyText).max(1_000).optional(),
      olderThan: z.union([number, text]).optional(),
      letter: text.optional(),
    }),
    summary: text.max(1_024),
    keys: z
      .array(z.object({ key: text, waiting: number, skipped: number }))
      .max(1_000)
      .describe('The first 1,000 of keyCount keys'),
    keyCount: number,
    events: number,
    skipped: number.describe('Those of the events that had been skipped before'),
    outOfOrder: z.boolean(),
    first: z
      .object({ letter: text, id: text, type: text.nullable() })
      .nullable()
      .describe('The event of a skip'),
    plannedAt: text,
    through: text,
    digest: text,
  })
  .openapi('LetterPlan');

const plannedSchema = z.object({ plan: letterPlanSchema });

const planning = {
  dryRun: z.boolean().optional().describe('Return the plan, and change nothing'),
  plan: letterPlanSchema.optional(),
};
const selection = {
  ...filter,
  keys: z.array(keyText).min(1).max(1_000).optional(),
  olderThan: z
    .union([age, text.transform(millisecondsOf).pipe(age)])
    .optional()
    .openapi(AGE),
};

const unconfirmed = keyList.describe(
  'Keys whose delivery did not stop in time, so that some of these events may have reached the handler',
);
export const retriedSchema = z.object({
  keys: keyList,
  held: keyList.describe('Those that do not run until their hold ends'),
  inBackoff: keyList.describe('Those that were not parked, and keep the time of their next attempt'),
  paused: z.boolean(),
  outOfOrder: number.describe('The number of skipped events that will be delivered out of order'),
});
export const skippedSchema = z.object({ skipped: deadLetterSchema.nullable(), unconfirmed });
export const discardedSchema = z.object({
  discarded: number,
  resumed: keyList.describe('The keys that continue now'),
  unconfirmed,
});

export function addLetterActions(api: Api, deps: ApiDependencies): void {
  addChange(api, deps, {
    path: '/letters/retry',
    tag,
    summary:
      'Retry the keys of the matching waiting dead letters; with state skipped, deliver skipped events out of order',
    action: 'letters.retry',
    isPlanned: true,
    about,
    body: { ...selection, all: z.literal(true).optional(), ...planning },
    response: retriedSchema.or(plannedSchema),
    description: 'The keys that will be retried, or the plan',
    run: async (pipeline, { all, dryRun, plan, ...criteria }) => {
      if (all !== true && plan === undefined && Object.keys(criteria).length === 0)
        throw emptyFilter('Send key, keys, group, type, error, state or olderThan, or {"all": true}.');
      const asked = await askedOf(pipeline, { ...criteria, action: 'retry' }, plan, dryRun);
      if (dryRun === true) return { plan: await planOf(pipeline, asked) };
      const before = await obstaclesOf(pipeline);
      if (plan === undefined && criteria.keys === undefined && criteria.state !== 'skipped')
        return retried(await deadLettersOf(pipeline, criteria.group).retry(criteria), before, 0);
      const report = await carryOut(pipeline, asked);
      return retried(report.released, before, report.plan.skipped);
    },
  });
  addChange(api, deps, {
    path: '/letters/skip',
    tag,
    summary: 'Skip the first dead letter of a key, and release the key',
    action: 'letters.skip',
    isPlanned: true,
    about,
    body: {
      key: keyText.optional(),
      letter: text.regex(ID_PATTERN).optional().openapi({
        description: 'The expected first dead letter. If another is first by now, nothing is skipped',
      }),
      ...planning,
    },
    response: skippedSchema.or(plannedSchema),
    description: 'The skipped dead letter, or null if none was waiting; or the plan',
    run: async (pipeline, { dryRun, plan, ...criteria }) => {
      if ((criteria.key ?? plan) === undefined) throw emptyFilter('Send key.');
      const asked = await askedOf(pipeline, { ...criteria, action: 'skip' }, plan, dryRun);
      const result = dryRun === true ? await planOf(pipeline, asked) : await carryOut(pipeline, asked);
      if (result.events === 0 && criteria.letter !== undefined) throw notFirst();
      if ('digest' in result) return { plan: result };
      return {
        skipped: result.skipped && viewOf(pipeline, result.skipped),
        unconfirmed: short(result.unconfirmed),
      };
    },
  });
  addChange(api, deps, {
    path: '/letters/discard',
    tag,
    summary: 'Discard the matching waiting and skipped dead letters of some keys, of a group, or of both',
    action: 'letters.discard',
    isPlanned: true,
    about,
    body: { ...selection, ...planning },
    response: discardedSchema.or(plannedSchema),
    description: 'The number discarded, or the plan',
    run: async (pipeline, { dryRun, plan, ...criteria }) => {
      if ((criteria.key ?? criteria.keys ?? criteria.group ?? plan) === undefined)
        throw emptyFilter('Send key, keys or group.');
      const asked = await askedOf(pipeline, { ...criteria, action: 'discard' }, plan, dryRun);
      if (dryRun === true) return { plan: await planOf(pipeline, asked) };
      const isHeld = holdsAmong((await pipeline.control.controls()).held);
      const report = await carryOut(pipeline, asked);
      return {
        discarded: report.events,
        resumed: short(report.released.filter((key) => !isHeld(key))),
        unconfirmed: short(report.unconfirmed),
      };
    },
  });
}

/** A plan is recorded by its request and its counts. The log applies `logKeys` to the fields `key` and `keys`. */
function about({
  plan,
  ...fields
}: {
  readonly plan?: z.infer<typeof letterPlanSchema>;
}): Readonly<Record<string, unknown>> {
  if (plan === undefined) return fields;
  const { action: _action, ...request } = plan.request;
  return { ...request, plannedEvents: plan.events, plannedAt: plan.plannedAt };
}

type Asked = DeadLetterPlan | DeadLetterRequest;

/** A plan has its request. The body may repeat that, but a field that says something else would be ignored in silence. */
async function askedOf(
  pipeline: Pipeline,
  request: DeadLetterRequest,
  plan: z.infer<typeof letterPlanSchema> | undefined,
  dryRun: boolean | undefined,
): Promise<Asked> {
  if (plan === undefined) {
    const keys = request.keys && (await Promise.all(request.keys.map((key) => pipeline.resolveKey(key))));
    return { ...request, ...(keys && { keys }) };
  }
  if (dryRun === true) throw dryRunWithPlan();
  const comparable = (value: unknown): unknown =>
    [value].flat().map((one: unknown) => (typeof one === 'string' ? shortKey(one) : one));
  const planned: Readonly<Record<string, unknown>> = plan.request;
  const other = Object.entries(request).find(
    ([field, value]) => !isDeepStrictEqual(comparable(value), comparable(planned[field])),
  );
  if (other !== undefined) throw otherPlan(other[0]);
  return plan as DeadLetterPlan;
}

function planOf(pipeline: Pipeline, asked: Asked): Promise<DeadLetterPlan> {
  const request = 'request' in asked ? asked.request : asked;
  return deadLettersOf(pipeline, request.group).plan(request);
}

function carryOut(pipeline: Pipeline, asked: Asked): Promise<DeadLetterReport> {
  return deadLettersOf(pipeline, ('request' in asked ? asked.request : asked).group).carryOut(asked);
}

interface Obstacles {
  readonly controls: Controls;
  /** A process that is not the owner does not know them. */
  readonly inBackoff: ReadonlySet<string>;
}

/** They are read before the action, so that a failure here is not taken for one of the action. */
async function obstaclesOf(pipeline: Pipeline): Promise<Obstacles> {
  const list = await pipeline.strands({ state: 'backoff', limit: 1_000 }).catch(() => null);
  return {
    controls: await pipeline.control.controls(),
    inBackoff: new Set(list?.strands.map(({ key }) => key)),
  };
}

/** A released key does not always run, and the operator must not be told that it does. */
function retried(
  keys: readonly string[],
  { controls, inBackoff }: Obstacles,
  outOfOrder: number,
): z.infer<typeof retriedSchema> {
  const isHeld = holdsAmong(controls.held);
  return {
    keys: [...keys],
    held: short(keys.filter(isHeld)),
    inBackoff: short(keys.filter((key) => inBackoff.has(key) && !isHeld(key))),
    paused: controls.paused !== null,
    outOfOrder,
  };
}

function short(keys: readonly string[]): string[] {
  return keys.map((key) => shortKey(key));
}

export function dryRunWithPlan(): Error {
  return new AdminError(
    'ADMIN_REQUEST',
    'The request has both dryRun and plan.',
    'Send dryRun to get a plan, and plan alone to carry it out.',
  );
}

function otherPlan(field: string): Error {
  return new AdminError(
    'ADMIN_REQUEST',
    `The plan was made for another ${field} than this request has. Nothing was changed.`,
    'Send the plan to the route that returned it, alone or with the same fields.',
  );
}

function notFirst(): Error {
  return new AdminError(
    'ADMIN_NOT_FOUND',
    'That dead letter is no longer the first one waiting for its key. Nothing was skipped.',
    'List the dead letters of the key again, without other filters.',
  );
}

function emptyFilter(remedy: string): Error {
  return new AdminError('ADMIN_REQUEST', 'The request does not select any dead letters.', remedy);
}
