import type { Pipeline } from '@strandline/pipeline';
import type { MiddlewareHandler } from 'hono';
import { decline } from './decline.js';

/**
 * Live keys, charts, replays and the audit log are in one process's memory, and processes cannot reach each other. So a client
 * behind a load balancer names a pipeline in `Strandline-If-Owner`. A process that does not own it does nothing and answers 204,
 * and the client asks again.
 */
export function ownerOnly(pipelines: readonly Pipeline[]): MiddlewareHandler {
  return async (context, next) => {
    const wanted = context.req.header('strandline-if-owner');
    if (pipelines.find(({ name }) => name === wanted)?.status().owned === false) return decline(context);
    await next();
    return undefined;
  };
}
