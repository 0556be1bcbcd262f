import type { DeadLetterCounts } from '@strandline/core';
import {
  parkedKeysOf,
  rootCausesOf,
  splitHolds,
  type Pipeline,
  type DeadLetterClient,
} from '@strandline/pipeline';
import {
  jsonResponses,
  addChange,
  createRoute,
  addRead,
  note,
  since,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';
import { problemOf, problemSchema, type Problem } from './problem.js';
import {
  findingSchema,
  heldKeySchema,
  instanceSchema,
  deadLetterCountsSchema,
  offsetSchema,
  controlSchema,
  pipelineSchema,
  sampleSchema,
} from './schemas.js';

/** A snapshot of one pipeline. The live stream sends the same object every second. */
export function pipelineView(
  pipeline: Pipeline,
  { health, history, reports }: Pick<ApiDependencies, 'health' | 'history' | 'reports'>,
): z.infer<typeof pipelineSchema> {
  const { name, source, offsets, deadLetters } = pipeline;
  const { state, epoch, savedWatermark, window, owned } = pipeline.status();
  const report = reports.of(pipeline);
  const details = report?.details ?? pipeline.details();
  const verdict = health(pipeline);
  // A process may serve the console for a pipeline that it never starts.
  const own =
    report !== null && (owned || state === 'idle') ? [] : rootCausesOf(verdict.problems, pipeline.details());
  // If this process cannot run the pipeline, that explains why there is no owner or report.
  const isExplained = report?.details === null && own.some(({ severity }) => severity === 'critical');
  const reported = report === null || isExplained ? [] : rootCausesOf(report.problems, details);
  const place = report?.details ? 'in this process, which is not the owner: ' : '';
  return {
    name,
    source: source.name,
    offsets: offsets.name,
    deadLetters: deadLetters !== null,
    history: pipeline.history !== null,
    groups: deadLetters?.groupOf !== undefined,
    state,
    owned,
    report:
      report?.details === null
        ? null
        : {
            owners: report?.owners ?? [],
            parkedKeys: parkedKeysOf(details),
            ...(report !== null && { look: { ...details } }),
          },
    epoch,
    savedWatermark,
    window,
    // Clients add this up over all processes, so it is never another process's.
    look: { ...pipeline.details() },
    sample: (owned ? history.of(name).at(-1) : null) ?? null,
    health: verdict,
    rootCauses: [...reported, ...own.map((one) => ({ ...one, message: place + one.message }))],
  };
}

export const pipelineDetailsSchema = pipelineSchema.extend({
  instances: z.array(instanceSchema),
  controls: z.object({
    paused: controlSchema.nullable(),
    held: z.array(heldKeySchema),
    replayHolds: z
      .array(
        z.object({
          replay: z.string(),
          key: z.string().nullable(),
          entry: z.string(),
          at: z.string(),
          stopped: z.literal(true).optional(),
        }),
      )
      .readonly(),
    halfRebuilt: z
      .array(
        z.object({
          key: z.string().nullable(),
          handler: z.string().nullable(),
          entry: z.string(),
          at: z.string(),
        }),
      )
      .readonly()
      .describe('The keys that an abandoned or failed rebuild may have cleared; null stands for all keys'),
  }),
  letters: deadLetterCountsSchema.nullable(),
  lettersError: problemSchema
    .nullable()
    .openapi({ description: 'Why the dead-letter counts are unavailable' }),
});

const tag = 'pipelines';
/** Milliseconds. The doctor runs dozens of queries on each server. */
const DOCTOR_TIMEOUT = 60_000;
const list = createRoute({
  method: 'get',
  path: '/pipelines',
  tags: [tag],
  summary: 'List the pipelines of this process',
  responses: jsonResponses(
    z.object({ pipelines: z.array(pipelineSchema), readOnly: z.boolean() }),
    'The pipelines',
  ),
});

export function addPipelines(api: Api, deps: ApiDependencies, readOnly: boolean): void {
  api.openapi(list, async (context) => {
    await Promise.all(deps.pipelines.map((pipeline) => deps.reports.refresh(pipeline)));
    const pipelines = deps.pipelines.map((pipeline) => pipelineView(pipeline, deps));
    return context.json({ pipelines, readOnly }, 200);
  });
  addRead(api, deps, {
    path: '',
    tag,
    summary: 'Get a pipeline with its processes, holds and dead-letter counts',
    response: pipelineDetailsSchema,
    description: 'The pipeline',
    run: (pipeline) => detailsOf(pipeline, deps),
  });
  addRead(api, deps, {
    path: '/offset',
    tag,
    summary: 'Get the saved offset and the range of the log',
    response: z.object({ offset: offsetSchema.nullable() }),
    description: 'The offset, or null if none is saved',
    run: async (pipeline) => {
      const { offset, log } = await pipeline.offset.show();
      if (offset === null) return { offset };
      const { watermark, completed, epoch, revision, savedAt } = offset;
      return { offset: { watermark, completed: completed.length, epoch, revision, savedAt, log } };
    },
  });
  addRead(api, deps, {
    path: '/history',
    tag,
    summary: 'Get one sample per second for the last 15 minutes',
    response: z.object({ samples: z.array(sampleSchema), owned: z.boolean() }),
    description: 'Oldest first, for the time in which this process has owned the pipeline',
    run: (pipeline) => ({ samples: deps.history.of(pipeline.name), owned: pipeline.status().owned }),
  });
  addRead(api, deps, {
    path: '/doctor',
    tag,
    summary: 'Run the checks of strandline doctor',
    response: z.object({ findings: z.array(findingSchema) }),
    description: 'The findings',
    timeout: DOCTOR_TIMEOUT,
    run: async (pipeline) => ({ findings: (await deps.examine?.(pipeline)) ?? [] }),
  });
  addChange(api, deps, {
    path: '/pause',
    tag,
    summary: 'Pause the pipeline: start no handler until it is resumed',
    action: 'pipeline.pause',
    body: { note },
    response: z.object({ changed: z.boolean(), paused: controlSchema }),
    description: 'The pause',
    run: async ({ control }, { note: why = '' }, by) => {
      const { changed, paused } = await control.pause({ by, note: why });
      return { changed, paused };
    },
  });
  addChange(api, deps, {
    path: '/resume',
    tag,
    summary: 'Resume the pipeline',
    action: 'pipeline.resume',
    body: { since },
    response: z.object({ changed: z.boolean(), was: controlSchema.nullable() }),
    description: 'The pause that was removed',
    run: async ({ control }, which) => {
      const { changed, was } = await control.resume(which);
      return { changed, was };
    },
  });
}

async function detailsOf(pipeline: Pipeline, deps: ApiDependencies) {
  const { name, offsets, deadLetters, control } = pipeline;
  const [instances, controls, letters] = await Promise.all([
    offsets.instances.list(name),
    control.controls(),
    deadLetterCountsOf(deadLetters),
    deps.reports.refresh(pipeline),
  ]);
  return {
    ...pipelineView(pipeline, deps),
    instances: instances.map(({ id, host, pid, state, epoch, startedAt, reportedAt }) => ({
      id,
      host,
      pid,
      state,
      epoch,
      startedAt,
      reportedAt,
    })),
    controls: {
      paused: controls.paused,
      held: controls.held,
      replayHolds: splitHolds(controls.held).replays,
      halfRebuilt: splitHolds(controls.held).halfRebuilt,
    },
    ...letters,
  };
}

/** Returns an error as data, so that an unreachable dead-letter table does not fail the whole response. */
async function deadLetterCountsOf(deadLetters: DeadLetterClient | null): Promise<{
  readonly letters: DeadLetterCounts | null;
  readonly lettersError: Problem | null;
}> {
  try {
    return { letters: deadLetters === null ? null : await deadLetters.counts(), lettersError: null };
  } catch (error) {
    return { letters: null, lettersError: problemOf(error).problem };
  }
}
