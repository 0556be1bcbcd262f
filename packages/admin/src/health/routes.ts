import { Hono } from 'hono';
import type { PipelineHealth } from './verdict.js';

/**
 * - `/livez`: this process answers, so its event loop turns.
 * - `/readyz`: every pipeline is owned or stood by for, its source is connected and its offset can be saved.
 * - `/healthz`: no pipeline has a critical problem.
 *
 * 200 or 503, with the reasons. They carry no key and no payload, so that a probe needs no token.
 */
export function healthRoutes(health: () => readonly PipelineHealth[]): Hono {
  const routes = new Hono();
  routes.use(async (context, next) => {
    await next();
    context.header('cache-control', 'no-store');
  });
  routes.get('/livez', (context) => context.json({ status: 'ok' }));
  routes.get('/readyz', (context) => context.json(...answer(health(), ({ ready }) => ready)));
  routes.get('/healthz', (context) =>
    context.json(...answer(health(), ({ reasons }) => reasons.length === 0)),
  );
  return routes;
}

function answer(
  pipelines: readonly PipelineHealth[],
  passes: (health: PipelineHealth) => boolean,
): [object, 200 | 503] {
  const well = pipelines.every(passes);
  const degraded = pipelines.some(({ reasons, warnings }) => reasons.length + warnings.length > 0);
  return [{ status: well ? 'ok' : 'failing', degraded, pipelines }, well ? 200 : 503];
}
