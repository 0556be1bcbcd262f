import { Hono } from 'hono';
import type { PipelineHealth } from './verdict.js';

/**
 * - `/livez`: the event loop is responsive.
 * - `/readyz`: this process is the owner or a standby of every pipeline, its source is connected and its offset can be
 *   saved.
 * - `/healthz`: no pipeline has a critical problem.
 *
 * Each responds with 200 or 503 and the reasons. Responses contain no keys or payloads, so probes need no token.
 */
export function healthRoutes(health: () => readonly PipelineHealth[]): Hono {
  const routes = new Hono();
  routes.use(async (context, next) => {
    await next();
    // This also runs after the other routes, which choose their own.
    if (!context.res.headers.has('cache-control')) context.header('cache-control', 'no-store');
  });
  routes.get('/livez', (context) => context.json({ status: 'ok' }));
  routes.get('/readyz', (context) => context.json(...probeResponse(health(), ({ ready }) => ready)));
  routes.get('/healthz', (context) =>
    context.json(...probeResponse(health(), ({ reasons }) => reasons.length === 0)),
  );
  return routes;
}

function probeResponse(
  pipelines: readonly PipelineHealth[],
  passes: (health: PipelineHealth) => boolean,
): [object, 200 | 503] {
  const ok = pipelines.every(passes);
  const degraded = pipelines.some(({ reasons, warnings }) => reasons.length + warnings.length > 0);
  return [{ status: ok ? 'ok' : 'failing', degraded, pipelines }, ok ? 200 : 503];
}
