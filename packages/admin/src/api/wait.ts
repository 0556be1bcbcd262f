import { duration } from '@strandline/core/schemas';
import {
  createRoute,
  jsonResponses,
  keyText,
  pipelineNamed,
  pipelineParams,
  z,
  type Api,
  type ApiDependencies,
} from './route-helpers.js';

/** Milliseconds. Proxies close a silent connection after about that long. */
const LONGEST_WAIT = 60_000;

const milliseconds = duration(z.number().min(0).max(LONGEST_WAIT, 'must be at most 60 s'));

const waitRoute = createRoute({
  method: 'get',
  path: '/pipelines/{pipeline}/wait',
  tags: ['events'],
  summary: 'Wait until an event is delivered, parked or skipped. The wait token is valid for this route only',
  request: {
    params: pipelineParams,
    query: z.object({
      key: keyText,
      id: keyText,
      timeout: z
        .string()
        .transform((text): unknown => (/^\d+$/.test(text) ? Number(text) : text))
        .pipe(milliseconds)
        .optional()
        .openapi({
          type: 'string',
          description: 'Milliseconds, or a duration such as 5s. Default 10s, at most 60s.',
        }),
    }),
  },
  responses: jsonResponses(
    z.object({ state: z.enum(['delivered', 'parked', 'skipped', 'timeout']) }),
    'What has become of the event',
  ),
});

/** A long poll. A client that disconnects no longer counts as a waiter. */
export function addWait(api: Api, deps: ApiDependencies): void {
  api.openapi(waitRoute, async (context) => {
    const pipeline = pipelineNamed(deps, context.req.valid('param').pipeline);
    const { signal } = context.req.raw;
    try {
      return context.json(await pipeline.waitFor({ ...context.req.valid('query'), signal }), 200);
    } catch (error) {
      if (!signal.aborted) throw error;
      return context.json({ state: 'timeout' as const }, 200);
    }
  });
}
