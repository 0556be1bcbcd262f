import { AdminError } from '../errors.js';
import { explainerOf, stuckKeysOf, withWaits } from './key-waits.js';
import { dryRunWithPlan } from './letter-actions.js';
import {
  addChange,
  keyText,
  addRead,
  note,
  positionText,
  since,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';
import {
  heldKeySchema,
  keySchema,
  controlSchema,
  payloadSchema,
  strandListSchema,
  errorGroupsSchema,
  stuckKeysSchema,
} from './schemas.js';

const STATES = ['ready', 'running', 'stuck', 'backoff', 'exhausted', 'halted', 'held'] as const;
const SORTS = ['age', 'depth', 'slowest', 'failing'] as const;

const tag = 'keys';

/** Commands on the first event of a live key. The process that owns the key runs them. */
const INTERVENTIONS = {
  retry: 'Retry the first event of a key now',
  park: 'Park a key: move its events to the dead-letter table',
} as const;

/** The position of the expected first event. If another event is first by now, the command does nothing. */
const position = positionText.optional();
const interventionSchema = z.object({
  key: z.string(),
  position: z.string(),
  outcome: z.enum(['done', 'under way']),
});
export const skipPlanSchema = z
  .object({
    key: keyText,
    events: z.literal(1),
    id: z.string(),
    type: z.string().nullable(),
    position: positionText,
  })
  .openapi('SkipPlan');

export function addKeys(api: Api, deps: ApiDependencies): void {
  addReads(api, deps);
  addChange(api, deps, {
    path: '/keys/hold',
    tag,
    summary: 'Hold a key: start no handler for it until it is released',
    action: 'key.hold',
    takesAbbreviation: true,
    body: { key: keyText, note },
    response: z.object({ changed: z.boolean(), held: heldKeySchema }),
    description: 'The hold',
    run: async ({ control }, { key, note: why = '' }, by) => {
      const { changed, held } = await control.hold(key, { by, note: why });
      return { changed, held };
    },
  });
  addChange(api, deps, {
    path: '/keys/release',
    tag,
    summary: 'Release a held key',
    action: 'key.release',
    takesAbbreviation: true,
    body: { key: keyText, since },
    response: z.object({ changed: z.boolean(), was: heldKeySchema.or(controlSchema).nullable() }),
    description: 'The hold that was removed',
    run: async ({ control }, { key, ...which }) => {
      const { changed, was } = await control.release(key, which);
      return { changed, was };
    },
  });
  for (const name of ['retry', 'park'] as const) {
    addChange(api, deps, {
      path: `/keys/${name}`,
      tag,
      summary: INTERVENTIONS[name],
      action: `key.${name}`,
      body: { key: keyText, position },
      response: interventionSchema,
      description: 'The outcome. With position, nothing is done unless that event is still first',
      run: ({ control }, { key, ...which }) => control[name](key, which),
    });
  }
  addChange(api, deps, {
    path: '/keys/skip',
    tag,
    summary: 'Skip the first event of a key: move it to the dead-letter table and continue',
    action: 'key.skip',
    isPlanned: true,
    about: ({ plan, ...fields }) =>
      plan === undefined ? fields : { key: plan.key, position: plan.position },
    body: {
      key: keyText.optional(),
      position,
      dryRun: z.boolean().optional(),
      plan: skipPlanSchema.optional(),
    },
    response: interventionSchema.or(z.object({ plan: skipPlanSchema })),
    description: 'The outcome, or the plan. With position, nothing is done unless that event is still first',
    run: async (pipeline, { key: given, dryRun, ...which }) => {
      const key =
        given ?? (which.plan && (await pipeline.resolveKey(which.plan.key).catch(() => which.plan?.key)));
      if (key === undefined)
        throw new AdminError('ADMIN_REQUEST', 'The request names no key.', 'Send key or plan.');
      if (dryRun === true && which.plan !== undefined) throw dryRunWithPlan();
      return dryRun === true
        ? { plan: await pipeline.control.planSkip(key, which) }
        : pipeline.control.skip(key, which);
    },
  });
}

function addReads(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/strands',
    tag,
    summary: 'List the keys with pending events, also those that have overflowed',
    query: {
      state: z.enum(STATES).optional(),
      sort: z.enum(SORTS).optional(),
      search: z.string().max(1_024).optional(),
      limit: z.coerce.number().int().min(1).max(1_000).optional(),
      after: z.string().max(400_000).optional(),
    },
    response: strandListSchema,
    description: 'One page of keys',
    run: async (pipeline, input) => {
      const list = await pipeline.strands(input);
      return { ...list, strands: await withWaits(pipeline, deps.reports, list.strands) };
    },
  });
  addRead(api, deps, {
    path: '/stuck-keys',
    tag,
    summary: 'List some keys that are stuck for a reason of their own, and not for an outage or a pause',
    response: stuckKeysSchema,
    description: 'Those that need an operator first',
    run: (pipeline) => stuckKeysOf(pipeline, deps.reports),
  });
  addRead(api, deps, {
    path: '/key',
    tag,
    summary: 'Get the state and history of a key, without payloads',
    query: { key: keyText },
    response: keySchema,
    description: 'The key',
    run: async (pipeline, { key }) => {
      const [view, explainer] = await Promise.all([
        pipeline.key(key),
        explainerOf(pipeline, deps.reports, [key]),
      ]);
      return { ...view, wait: explainer.of(key, view.strand ?? undefined) };
    },
  });
  addRead(api, deps, {
    path: '/payload',
    tag,
    summary: 'Get the payload of a queued event',
    query: {
      key: keyText,
      position: positionText,
      limit: z.coerce.number().int().min(0).max(1_048_576).optional(),
    },
    response: payloadSchema,
    description: 'The payload text, truncated if long',
    run: (pipeline, { key, position, limit }) => pipeline.payload(key, position, limit),
  });
}

export function addErrorGroups(api: Api, deps: ApiDependencies): void {
  addRead(api, deps, {
    path: '/errors',
    tag,
    summary: 'Failing and parked keys, grouped by error',
    response: errorGroupsSchema,
    description: 'The largest groups first. Beyond 50 groups or 20,000 parked keys, partial is true',
    run: async (pipeline) => ({ ...(await pipeline.errors()), owned: pipeline.status().owned }),
  });
  addChange(api, deps, {
    path: '/retry-all',
    tag,
    summary: 'Retry all parked, halted and backing-off keys',
    action: 'pipeline.retry-all',
    body: {},
    response: z.object({ parked: z.number(), live: z.number(), complete: z.boolean() }),
    description: 'The number of keys retried',
    run: (pipeline) => pipeline.retryAll(),
  });
}
