import type { IncomingMessage, ServerResponse } from 'node:http';
import { AdminApp, type AppOptions } from './admin-app.js';
import { AdminError } from './errors.js';

/** The admin routes as a part of the application's own HTTP server. */
export interface MountedAdmin {
  /** Answers a request below the path, and calls `next` for any other. Without `next`, those get a 404. */
  readonly handle: (request: IncomingMessage, response: ServerResponse, next?: () => void) => void;
  /** Whether the console and API are served. They require a token. */
  readonly hasConsole: boolean;
  /** Ends the consoles' connections, which would keep the server from closing, and answers 503 from then on. Safe to call more than once. */
  stop(): void;
}

/** What Express and its body parser add to a request, and where Hono looks for a body that has been read. */
interface HostRequest extends IncomingMessage {
  readonly originalUrl?: string;
  readonly body?: unknown;
  rawBody?: Buffer;
}

/** Throws `ADMIN_CONFIG`. */
export function checkPath(path: string): void {
  if (!/^(\/[\w.~-]+)+$/.test(path))
    throw new AdminError(
      'ADMIN_CONFIG',
      `${JSON.stringify(path)} is not a valid admin path.`,
      'Use a path such as /strandline.',
    );
}

/** Throws `ADMIN_CONFIG`. */
export function mounted(options: AppOptions, path: string): MountedAdmin {
  const app = new AdminApp(options);
  app.start();
  let isStopped = false;
  const handle = (request: HostRequest, response: ServerResponse, next?: () => void): void => {
    const url = request.originalUrl ?? request.url ?? '';
    const isBare = url.split('?', 1)[0] === path;
    if (!isBare && !url.startsWith(`${path}/`)) {
      if (next === undefined) response.writeHead(404).end();
      else next();
    } else if (isStopped) {
      // A console that polls would otherwise keep its connection, and the host's server, open for ever.
      response.writeHead(503, { connection: 'close' }).end();
    } else if (isBare) {
      // The console's links are relative, also to a proxy's prefix.
      response.writeHead(308, { location: `.${path.slice(path.lastIndexOf('/'))}/` }).end();
    } else {
      request.url = url.slice(path.length);
      const { body = null } = request;
      if (request.readableEnded)
        request.rawBody ??= Buffer.isBuffer(body)
          ? body
          : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body));
      void app.listener(request, response);
    }
  };
  return {
    handle,
    hasConsole: app.hasApi,
    stop: () => {
      isStopped = true;
      app.stop();
    },
  };
}
