import type { Logger } from '@strandline/core';
import type { MiddlewareHandler, Context } from 'hono';
import { RefusalLog } from './refusal-log.js';
import { refusalOf, type AccessRules, type Caller } from './access.js';

/** Middleware that enforces the access rules, and forbids caching and content sniffing of responses. */
export function guard(rules: AccessRules, log: Logger): MiddlewareHandler {
  const refusals = new RefusalLog(log);
  return async (context, next) => {
    const refusal = refusalOf(callerOf(context), rules);
    context.header('cache-control', 'no-store');
    context.header('x-content-type-options', 'nosniff');
    if (refusal === null) {
      await next();
      // A route that builds its own `Response` loses the headers set above.
      context.header('cache-control', 'no-store');
      context.header('x-content-type-options', 'nosniff');
      if (context.res.headers.get('content-type') !== 'text/event-stream') return;
      // A host's compression would buffer the stream, and its connection would delay the host's shutdown.
      context.header('cache-control', 'no-store, no-transform');
      context.header('connection', 'close');
      // Without this, nginx holds back the snapshots until its buffer is full.
      context.header('x-accel-buffering', 'no');
      return;
    }
    const { status, ...problem } = refusal;
    refusals.record(refusal.code, context.req.method, addressOf(context));
    if (status === 401) context.header('www-authenticate', 'Bearer realm="strandline"');
    return context.json(problem, status);
  };
}

function callerOf({ req }: Context): Caller {
  const header = (name: string): string | null => req.header(name) ?? null;
  return {
    method: req.method,
    path: req.path,
    host: header('host'),
    origin: header('origin'),
    pageOrigin: header('strandline-origin'),
    site: header('sec-fetch-site'),
    authorization: header('authorization'),
    token: header('strandline-token'),
    contentType: header('content-type'),
  };
}

/** The socket's remote address. Forwarding headers are ignored, because any client can set them. */
export function addressOf({ env }: Context): string {
  const { incoming } = env as {
    readonly incoming?: { readonly socket?: { readonly remoteAddress?: string } };
  };
  return incoming?.socket?.remoteAddress ?? 'an unknown address';
}
