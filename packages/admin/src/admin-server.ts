import { createAdaptorServer } from '@hono/node-server';
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { bodyLimit } from 'hono/body-limit';
import { Hono } from 'hono';
import type { Finding, Logger } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { isLoopback, urlOf, type Address } from './address.js';
import { createApi, routeNotFound, errorHandler } from './api/api.js';
import type { ApiDependencies } from './api/route-helpers.js';
import { pipelineView } from './api/pipelines.js';
import { AuditLog } from './audit/audit-log.js';
import { AdminError } from './errors.js';
import { checkTokens, type AccessRules } from './guard/access.js';
import { guard } from './guard/guard.js';
import { healthRoutes } from './health/routes.js';
import { HealthWatch } from './health/watch.js';
import { History } from './live/history.js';
import { LiveStream } from './live/stream.js';
import { type Page, pageRoutes } from './page/page.js';

export interface AdminOptions {
  readonly pipelines: readonly Pipeline[];
  readonly address: Address;
  readonly log: Logger;
  /**
   * The bearer token that API requests must send. Without a token, a non-loopback address serves only health and
   * metrics. It must be printable ASCII without spaces, or the constructor throws `ADMIN_CONFIG`.
   */
  readonly token?: string | undefined;
  /** A second token, which is valid only for waiting for an event. That route is then served on any address. */
  readonly waitToken?: string | undefined;
  /** Refuses all requests that change state. */
  readonly readOnly?: boolean;
  /** Milliseconds after which a stall, a run of failures or a growing backlog fails `/healthz`. Default 60,000. */
  readonly stalledAfter?: number;
  /** Renders the response to `/metrics`. */
  readonly metrics?: { render(): Promise<{ readonly contentType: string; readonly body: string }> };
  /** Runs the checks of `strandline doctor` on a pipeline. */
  readonly examine?: (pipeline: Pipeline) => Promise<readonly Finding[]>;
  /** The console's files. If omitted, no console is served. */
  readonly page?: Page;
}

/** Keys and positions are the largest fields of a request, and each of their characters may be escaped. */
const MAX_BODY_BYTES = 1_024 * 1_024;
/** Keys and positions also appear in URLs, where one character takes up to nine bytes. */
const MAX_HEADER_BYTES = 1_024 * 1_024;

/** The HTTP server that reports on the pipelines of this process and lets operators control them. */
export class AdminServer implements AsyncDisposable {
  /** False on a non-loopback address without a token, where only health and metrics are served. */
  readonly hasApi: boolean;
  readonly #address: Address;
  readonly #log: Logger;
  readonly #watch: HealthWatch;
  readonly #history: History;
  readonly #live: LiveStream;
  readonly #server: Server;

  constructor(options: AdminOptions) {
    const { pipelines, address, log, stalledAfter, examine = null } = options;
    this.#address = address;
    this.#log = log;
    checkTokens({ admin: options.token, wait: options.waitToken });
    this.hasApi = isLoopback(address) || options.token !== undefined;
    this.#watch = new HealthWatch(pipelines, stalledAfter);
    const health: ApiDependencies['health'] = (pipeline) => this.#watch.health(pipeline);
    this.#history = new History(pipelines, log);
    const history = this.#history;
    const deps: ApiDependencies = { pipelines, health, history, audit: new AuditLog(), log, examine };
    this.#live = new LiveStream(
      () => ({
        at: new Date().toISOString(),
        pipelines: pipelines.map((pipeline) => pipelineView(pipeline, deps)),
      }),
      log,
    );
    this.#server = createAdaptorServer({
      fetch: this.#app(options, deps).fetch,
      serverOptions: { maxHeaderSize: MAX_HEADER_BYTES },
    }) as Server;
  }

  /** Resolves with the URL once the server is listening. Throws `ADMIN_LISTEN`. */
  async start(): Promise<string> {
    const { host, port } = this.#address;
    this.#server.listen(port, host);
    try {
      await once(this.#server, 'listening');
    } catch (cause) {
      throw cannotListen(this.#address, cause);
    }
    // An unhandled error, such as EMFILE on accepting a connection, would end the process and its pipelines.
    this.#server.on('error', (error) => {
      this.#log.error({ err: error }, 'admin server error; still listening');
    });
    this.#watch.start();
    if (this.hasApi) this.#history.start();
    // The server must not keep the process alive after its pipelines have stopped.
    this.#server.unref();
    return urlOf({ host, port: (this.#server.address() as AddressInfo).port });
  }

  /** Closes all connections, including those with a response in progress. Idempotent. */
  async stop(): Promise<void> {
    this.#watch.stop();
    this.#history.stop();
    this.#live.stop();
    if (!this.#server.listening) return;
    const closed = once(this.#server, 'close');
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  #app({ token, waitToken, readOnly = false, metrics, page }: AdminOptions, deps: ApiDependencies): Hono {
    const app = new Hono();
    app.notFound((context) => context.json(routeNotFound(), 404));
    app.onError(errorHandler(this.#log));
    app.route(
      '/',
      healthRoutes(() => deps.pipelines.map(deps.health)),
    );
    // Metrics contain no keys or payloads, so scraping needs no token.
    if (metrics !== undefined) {
      app.get('/metrics', async (context) => {
        const { contentType, body } = await metrics.render();
        return context.body(body, 200, { 'content-type': contentType, 'cache-control': 'no-store' });
      });
    }
    if (!this.hasApi && waitToken === undefined) return app;
    if (this.hasApi && page !== undefined) app.route('/', pageRoutes(page));
    const loopback = isLoopback(this.#address);
    const rules: AccessRules = { loopback, token: token ?? null, waitToken, readOnly };
    app.use('/api/*', guard(rules, this.#log));
    app.use(
      '/api/*',
      bodyLimit({
        maxSize: MAX_BODY_BYTES,
        onError: () => {
          throw tooLarge();
        },
      }),
    );
    app.get('/api/v1/live', (context) => this.#live.respond(context));
    app.route('/api/v1', createApi(deps, readOnly));
    return app;
  }
}

function tooLarge(): AdminError {
  return new AdminError(
    'ADMIN_TOO_LARGE',
    `The request body exceeds ${String(MAX_BODY_BYTES)} bytes.`,
    'Send a smaller body. /api/v1/openapi.json lists the limit of each field.',
  );
}

const REMEDIES: Readonly<Record<string, string>> = {
  EADDRINUSE: 'Choose another port, or stop the process that is using this one.',
  EADDRNOTAVAIL: 'Use an address of this machine, or 0.0.0.0 for all interfaces.',
  EACCES: 'Use port 1024 or higher.',
  ENOTFOUND: 'Use an IP address, such as 127.0.0.1.',
};

function cannotListen(address: Address, cause: unknown): AdminError {
  const { code } = cause as NodeJS.ErrnoException;
  return new AdminError(
    'ADMIN_LISTEN',
    `Cannot listen on ${urlOf(address)}${code === undefined ? '' : `: ${code}`}.`,
    REMEDIES[code ?? ''] ?? 'Choose another address.',
    { cause },
  );
}
