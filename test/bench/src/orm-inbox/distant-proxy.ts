import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/** Milliseconds for which a request is held. The two further hops and the oversleeping make up the rest of the millisecond. */
const HOLD = 0.85;
/** The longest sleep in milliseconds. Shorter ones would be more exact, and cost more processor time. */
const SLICE = 0.3;
const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

interface Held {
  readonly due: number;
  readonly to: Socket;
  /** Null for the end of the connection. */
  readonly chunk: Buffer | null;
}

/**
 * Adds a millisecond to each round trip, by holding what the client sends. The test kit's `TcpProxy` cannot, because a timer takes
 * one to two milliseconds in each direction. This one sleeps with `Atomics.wait`, so its process must have nothing else to do.
 */
export class DistantProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #held: Held[] = [];

  static async start(targetUrl: string): Promise<DistantProxy> {
    const proxy = new DistantProxy(new URL(targetUrl));
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  private constructor({ port, hostname }: URL) {
    this.#server = createServer({ noDelay: true }, (client) => {
      this.#join(client, connect({ port: Number(port), host: hostname, noDelay: true }));
    });
  }

  /** A connection string of the target's server, through the proxy. */
  through(targetUrl: string): string {
    const url = new URL(targetUrl);
    url.host = `127.0.0.1:${String((this.#server.address() as AddressInfo).port)}`;
    return url.href;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await this.#server[Symbol.asyncDispose]();
  }

  #join(client: Socket, server: Socket): void {
    for (const socket of [client, server]) {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
      socket.on('error', () => {
        client.destroy();
        server.destroy();
      });
    }
    server.pipe(client);
    client.on('data', (chunk: Buffer) => {
      this.#hold(server, chunk);
    });
    client.on('end', () => {
      this.#hold(server, null);
    });
  }

  #hold(to: Socket, chunk: Buffer | null): void {
    const isBusy = this.#held.length > 0;
    // While the proxy is busy, a request and its reply each wait about half a sleep before they are noticed.
    this.#held.push({ due: performance.now() + HOLD - (isBusy ? SLICE : 0), to, chunk });
    if (!isBusy) setImmediate(this.#release);
  }

  /** Runs once in each turn of the event loop while anything is held, so that the sockets are read between two sleeps. */
  readonly #release = (): void => {
    const held = this.#held;
    const left = (): number => (held[0]?.due ?? Infinity) - performance.now();
    if (left() > 0) Atomics.wait(NEVER_NOTIFIED, 0, 0, Math.min(left(), SLICE));
    const moment = performance.now();
    for (let next = held[0]; next !== undefined && next.due <= moment; next = held[0]) {
      held.shift();
      if (next.chunk === null) next.to.end();
      else next.to.write(next.chunk);
    }
    if (held.length > 0) setImmediate(this.#release);
  };
}
