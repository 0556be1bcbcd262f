import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

/** The service that the handlers call. The body of a request is the event's key. */
export class Destination implements AsyncDisposable {
  /** Resolves with the status of the response. */
  answer: (key: string) => number | Promise<number> = () => 200;
  readonly #server = createServer((request, response) => {
    text(request)
      .then((key) => this.answer(key))
      .then(
        (status) => response.writeHead(status).end(),
        () => response.destroy(),
      );
  });
  #port = 0;

  /** The statements of a handler that sends its event here. Like many real ones, it ignores `ctx.signal`. */
  get call(): string {
    return `const { status } = await fetch('http://127.0.0.1:${String(this.#port)}', { method: 'POST', body: event.key });
    if (status === 400) throw new PermanentError('The destination refuses this event.');`;
  }

  async start(): Promise<void> {
    await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  stop(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.stop();
    return Promise.resolve();
  }
}
