import { within } from '@strandline/core/timing';
import { parseTime, type LogTarget, type Replay } from '@strandline/pipeline';
import { AdminError } from '../errors.js';
import {
  addChange,
  keyText,
  addRead,
  positionText,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';
import { ReplayList, viewOf } from './replay-list.js';
import { planIn } from './replay-plan.js';
import { replaySchema } from './replay-schemas.js';

/** Milliseconds for which a request waits for its plan. A later poll may reach another process. */
const PLAN_WAIT = 5_000;

const tag = 'replays';
const point = z
  .union([
    z.strictObject({ bookmark: z.string().min(1).max(100) }),
    z.strictObject({ position: positionText }),
    z.strictObject({ time: z.string().min(1).max(100) }),
  ])
  .openapi('LogPlace');

/** The fields that a replay and a rebuild share. */
const selection = {
  key: keyText.optional(),
  keys: z.array(keyText).optional(),
  keysChangedSince: point.optional(),
  handler: z.string().max(200).optional(),
  as: z.string().max(50).optional(),
  restart: z.boolean().optional(),
  allowIncomplete: z.boolean().optional(),
  acceptOrder: z.boolean().optional(),
  fromTable: z.boolean().optional(),
  dryRun: z.boolean().optional(),
  plan: z
    .looseObject({ token: z.string() })
    .optional()
    .describe('The plan of a dry run with the same fields. Without it, the request plans and acts at once.'),
};

const timesSchema = z
  .array(z.object({ typed: z.string(), instant: z.string(), zone: z.string() }))
  .describe('How each time in the request was interpreted. The default zone is that of the server process.');

export function addReplays(api: Api, deps: ApiDependencies): void {
  const replays = new ReplayList();
  const started = async (pipeline: string, replay: Replay): Promise<z.infer<typeof replaySchema>> => {
    const entry = replays.add(pipeline, replay);
    if (replay.status().dryRun) await within(PLAN_WAIT, Promise.allSettled([replay.finished]));
    return viewOf(entry);
  };
  addRead(api, deps, {
    path: '/replays',
    tag,
    summary: 'List the replays started through this process',
    response: z.object({ replays: z.array(replaySchema) }),
    description: 'Newest first',
    run: ({ name }) => ({ replays: replays.of(name).map(viewOf) }),
  });
  addChange(api, deps, {
    path: '/replays',
    tag,
    summary: 'Start a replay, which clears nothing; for its plan, start a dry run as for a rebuild',
    action: 'replay.start',
    isPlanned: true,
    about: withoutPlan,
    body: {
      from: point.or(z.literal('earliest')),
      to: point.or(z.literal('now')).optional(),
      ...selection,
      type: z.string().max(1_024).optional(),
    },
    response: replaySchema.extend({ times: timesSchema }),
    description: 'The running replay',
    run: async (pipeline, { plan, ...input }) => {
      const times: z.infer<typeof timesSchema> = [];
      const range = {
        from: pinTime<'earliest'>(input.from, times),
        to: pinTime<'now'>(input.to ?? 'now', times),
        ...(input.keysChangedSince && { keysChangedSince: pinTime<never>(input.keysChangedSince, times) }),
      };
      const replay = await pipeline.replay({ ...input, ...range, plan: plan && planIn(plan) });
      return { ...(await started(pipeline.name, replay)), times };
    },
  });
  addChange(api, deps, {
    path: '/rebuilds',
    tag,
    summary:
      'Start a rebuild in this process; for its plan, start a dry run and, while that runs, poll /replays for its id',
    action: 'rebuild.start',
    isPlanned: true,
    about: withoutPlan,
    body: selection,
    response: replaySchema.extend({
      times: timesSchema,
      continues: z
        .boolean()
        .describe('An unfinished replay has this name. Without restart, the rebuild continues it.'),
    }),
    description: 'The running rebuild. It is listed and stopped as a replay is.',
    run: async (pipeline, { plan, ...input }) => {
      const times: z.infer<typeof timesSchema> = [];
      const since = input.keysChangedSince && {
        keysChangedSince: pinTime<never>(input.keysChangedSince, times),
      };
      const saved = await pipeline.offsets.load(input.as ?? `${pipeline.name}-replay`);
      const rebuild = await pipeline.rebuild({ ...input, ...since, plan: plan && planIn(plan) });
      const continues = saved !== null && input.restart !== true;
      return { ...(await started(pipeline.name, rebuild)), times, continues };
    },
  });
  addChange(api, deps, {
    path: '/replays/stop',
    tag,
    summary: 'Stop a replay; starting it again resumes it',
    action: 'replay.stop',
    body: {
      name: z.string().min(1).max(50),
      id: z.string().max(50).optional().describe('Stops only this start of the replay'),
    },
    response: replaySchema,
    description: 'The stopped replay',
    run: async (pipeline, { name, id }) => {
      const named = replays
        .of(pipeline.name)
        .filter((one) => one.replay.name === name && (id ?? one.id) === one.id);
      // A later dry run must not hide the run that is meant.
      const found = named.find(({ replay }) => replay.status().state === 'running') ?? named[0];
      if (found === undefined)
        throw new AdminError(
          'ADMIN_NOT_FOUND',
          'No replay with that name was started through this process.',
          'List the replays with GET /api/v1/pipelines/{pipeline}/replays.',
        );
      await found.replay.stop();
      return viewOf(found);
    },
  });
}

/** A plan's token has its keys, in a form that `logKeys` cannot hide. */
function withoutPlan({ plan, ...fields }: { readonly plan?: unknown }): Record<string, unknown> {
  return { ...fields, ...(plan !== undefined && { planned: true }) };
}

/**
 * Resolves a time that the user typed to an instant, and adds it to `times`. The pipeline validates any other value.
 */
function pinTime<Other extends string>(
  point: LogTarget | Other,
  times: z.infer<typeof timesSchema>,
): LogTarget | Other {
  if (typeof point !== 'object' || !('time' in point)) return point;
  const time = parseTime(point.time);
  if (time === null || 'problem' in time) return point;
  times.push({ typed: point.time, instant: time.instant, zone: time.zone });
  return time.relative ? { time: time.instant, typed: point.time } : { time: time.instant };
}
