import { getRequestListener } from '@hono/node-server';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { bodyLimit } from 'hono/body-limit';
import { Hono, type MiddlewareHandler } from 'hono';
import type { Finding, Logger } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { createApi, routeNotFound, errorHandler } from './api/api.js';
import { atMostOnce } from './api/at-most-once.js';
import type { ApiDependencies } from './api/route-helpers.js';
import { ownerOnly } from './api/owner-only.js';
import { pipelineView } from './api/pipelines.js';
import { AuditLog } from './audit/audit-log.js';
import { AdminError } from './errors.js';
import { checkTokens, type AccessRules } from './guard/access.js';
import { guard } from './guard/guard.js';
import { healthRoutes } from './health/routes.js';
import { healthOf } from './health/verdict.js';
import { SampleHistory } from './live/history.js';
import { Reports } from './live/reports.js';
import { LiveStream } from './live/stream.js';
import { type Page, pageRoutes } from './page/page.js';

export interface AppOptions {
  readonly pipelines: readonly Pipeline[];
  readonly log: Logger;
  /**
   * The bearer token that API requests must send. Without a token, only health and metrics are served.
   * It must be printable ASCII without spaces, or the constructor throws `ADMIN_CONFIG`.
   */
  readonly token?: string | undefined;
  /** A second token, which is valid only for waiting for an event. That route is then served even without `token`. */
  readonly waitToken?: string | undefined;
  /** Refuses all requests that change state. */
  readonly readOnly?: boolean;
  /** Milliseconds after which a stall, a run of failures or a growing backlog fails `/healthz`. Default 60,000. */
  readonly stalledAfter?: number;
  /** Renders the response to `/metrics`. It is closed at the stop. */
  readonly metrics?: {
    render(): Promise<{ readonly contentType: string; readonly body: string }>;
    close?(): void;
  };
  /** Runs the checks of `strandline doctor` on a pipeline. */
  readonly examine?: (pipeline: Pipeline) => Promise<readonly Finding[]>;
  /** The console's files. If omitted, no console is served. */
  readonly page?: Page;
}

/** Keys and positions are the largest fields of a request, and each of their characters may be escaped. */
const MAX_BODY_BYTES = 1_024 * 1_024;
/** The plan of a replay or rebuild can have a million keys. */
const MAX_PLANNED_BYTES = 32 * MAX_BODY_BYTES;

/** The routes that report on the pipelines of this process and let operators control them. */
export class AdminApp {
  /** False without a token. Only health and metrics are served then. */
  readonly hasApi: boolean;
  readonly listener: (request: IncomingMessage, response: ServerResponse) => Promise<void>;
  readonly #log: Logger;
  readonly #history: SampleHistory;
  readonly #live: LiveStream;
  readonly #metrics: AppOptions['metrics'];

  constructor(options: AppOptions) {
    const { pipelines, log, stalledAfter, examine = null } = options;
    this.#log = log;
    this.#metrics = options.metrics;
    checkTokens({ admin: options.token, wait: options.waitToken });
    this.hasApi = options.token !== undefined;
    if (stalledAfter !== undefined) for (const pipeline of pipelines) pipeline.setStalledAfter(stalledAfter);
    const health: ApiDependencies['health'] = (pipeline) => healthOf(pipeline.status(), pipeline.details());
    this.#history = new SampleHistory(pipelines, log);
    const history = this.#history;
    const deps: ApiDependencies = {
      pipelines,
      health,
      history,
      reports: new Reports(),
      audit: new AuditLog(),
      log,
      examine,
    };
    this.#live = new LiveStream(
      () => ({
        at: new Date().toISOString(),
        pipelines: pipelines.map((pipeline) => pipelineView(pipeline, deps)),
      }),
      log,
    );
    // The library would replace the global `Request` and `Response` of the application around it.
    this.listener = getRequestListener(this.#app(options, deps).fetch, {
      overrideGlobalObjects: false,
    });
  }

  /** Begins to sample the pipelines. */
  start(): void {
    if (this.hasApi) this.#history.start();
  }

  /** Also ends the live streams, which would keep a server from closing. Idempotent. */
  stop(): void {
    this.#history.stop();
    this.#live.stop();
    this.#metrics?.close?.();
  }

  #app({ token, waitToken, readOnly = false, metrics, page }: AppOptions, deps: ApiDependencies): Hono {
    const app = new Hono();
    app.notFound((context) => context.json(routeNotFound(this.hasApi), 404));
    app.onError(errorHandler(this.#log));
    app.route(
      '/',
      healthRoutes(() => deps.pipelines.map(deps.health)),
    );
    // Metrics contain no keys or payloads, and name groups as the log does, so scraping needs no token.
    if (metrics !== undefined) {
      app.get('/metrics', async (context) => {
        const { contentType, body } = await metrics.render();
        return context.body(body, 200, { 'content-type': contentType, 'cache-control': 'no-store' });
      });
    }
    if (!this.hasApi && waitToken === undefined) return app;
    if (this.hasApi && page !== undefined) app.route('/', pageRoutes(page));
    const rules: AccessRules = { token: token ?? null, waitToken, readOnly };
    app.use('/api/*', guard(rules, this.#log));
    app.use('/api/*', limitBody);
    app.use('/api/*', atMostOnce());
    app.use('/api/*', ownerOnly(deps.pipelines));
    app.get('/api/v1/live', async (context) => {
      await Promise.all(deps.pipelines.map((pipeline) => deps.reports.refresh(pipeline)));
      return this.#live.respond(context);
    });
    app.route('/api/v1', createApi(deps, readOnly));
    return app;
  }
}

const limitBody: MiddlewareHandler<object> = (context, next) => {
  const maxSize = /\/(?:replays|rebuilds)$/.test(context.req.path) ? MAX_PLANNED_BYTES : MAX_BODY_BYTES;
  const onError = (): never => {
    throw tooLarge(maxSize);
  };
  return bodyLimit({ maxSize, onError })(context, next);
};

function tooLarge(limit: number): AdminError {
  return new AdminError(
    'ADMIN_TOO_LARGE',
    `The request body exceeds ${String(limit)} bytes.`,
    'Send a smaller body. /api/v1/openapi.json lists the limit of each field.',
  );
}
