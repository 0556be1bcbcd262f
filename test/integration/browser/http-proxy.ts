import { once } from 'node:events';
import { createServer, request as forward, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';

/** What a proxy does with one request. */
export interface Forwarding {
  /** The backend's URL. With null the request is never answered. If nothing listens there, the answer is 502. */
  readonly to: string | null;
  /** Called when the backend has answered. `cut` closes the client's connection instead of passing the answer on. */
  readonly answered?: (status: number | undefined) => Promise<'pass' | 'cut'> | 'pass' | 'cut';
}

export interface HttpProxy extends Disposable {
  readonly url: string;
}

/** A proxy that chooses a backend for each request. `route` may change the request's headers. */
export async function httpProxy(route: (request: IncomingMessage) => Forwarding): Promise<HttpProxy> {
  const server = createServer((request, response) => {
    const { to, answered } = route(request);
    if (to === null) return;
    const { method, headers, url = '' } = request;
    const relay = async (answer: IncomingMessage): Promise<void> => {
      if ((await answered?.(answer.statusCode)) === 'cut') {
        response.destroy();
        return;
      }
      // The header is about the backend's connection, and not the client's.
      delete answer.headers.connection;
      answer.on('error', () => response.destroy());
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    };
    const upstream = forward(to + url, { method, headers, agent: false }, (answer) => void relay(answer));
    upstream.on('error', () => {
      if (response.headersSent) response.destroy();
      else response.writeHead(502).end('Bad Gateway');
    });
    request.pipe(upstream);
    response.on('close', () => upstream.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`,
    [Symbol.dispose]: () => {
      server.close().closeAllConnections();
    },
  };
}
