import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { RowsPerKey } from '../databases/bench-database.js';
import { FaultError } from '../readers/check.js';

interface Envelope {
  readonly key: string;
  readonly data: { readonly n: number };
}

/** A webhook receiver that parses every event and checks the order of its key. */
export class Receiver implements AsyncDisposable {
  readonly #server: Server;
  readonly #received = new Map<number, number>();
  #outOfOrder = 0;

  static async listen(): Promise<Receiver> {
    const receiver = new Receiver();
    await once(receiver.#server.listen(0, '127.0.0.1'), 'listening');
    return receiver;
  }

  private constructor() {
    this.#server = createServer((request, response) => {
      const chunks: Buffer[] = [];
      request.on('data', (chunk: Buffer) => chunks.push(chunk));
      request.on('end', () => {
        this.#receive(JSON.parse(Buffer.concat(chunks).toString()) as Envelope | Envelope[]);
        response.writeHead(204).end();
      });
    });
  }

  get url(): string {
    return `http://127.0.0.1:${String((this.#server.address() as AddressInfo).port)}/`;
  }

  /** Checks the events received since the last check. */
  check(expected: RowsPerKey): void {
    const wrong = expected.filter((rows, key) => (this.#received.get(key) ?? 0) !== rows).length;
    if (wrong + this.#outOfOrder > 0) {
      throw new FaultError(
        `The receiver got ${String(this.#outOfOrder)} events out of order, and the wrong count for ${String(wrong)} keys.`,
      );
    }
    this.#received.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
    await once(this.#server, 'close');
  }

  #receive(body: Envelope | Envelope[]): void {
    for (const { key, data } of Array.isArray(body) ? body : [body]) {
      const ordinal = (this.#received.get(Number(key)) ?? 0) + 1;
      if (data.n !== ordinal) this.#outOfOrder += 1;
      this.#received.set(Number(key), ordinal);
    }
  }
}
