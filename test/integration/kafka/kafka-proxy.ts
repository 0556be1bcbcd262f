import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/**
 * What becomes of one Produce request:
 *
 * - `pass`: nothing happens to it.
 * - `lose request`: the broker never gets it, and the connection breaks.
 * - `lose answer`: the broker carries it out, and the connection breaks before the answer.
 * - `no answer`: the broker carries it out, and the answer never comes; the connection stays.
 * - `late`: the connection breaks, and the broker gets it when `deliverLate` is called.
 */
export type Fate = 'pass' | 'lose request' | 'lose answer' | 'no answer' | 'late';

const PRODUCE = 0;
const HOST = '127.0.0.1';

/** Takes whole frames out of a stream: four bytes of length, and what they count. */
class Frames {
  #rest = Buffer.alloc(0);

  *of(chunk: Buffer): Generator<Buffer> {
    this.#rest = Buffer.concat([this.#rest, chunk]);
    for (;;) {
      if (this.#rest.length < 4) return;
      const end = 4 + this.#rest.readInt32BE(0);
      if (this.#rest.length < end) return;
      const frame = this.#rest.subarray(0, end);
      this.#rest = this.#rest.subarray(end);
      yield frame;
    }
  }
}

/** A network between clients and brokers that knows requests from each other, and tells clients to come back through it. */
export class KafkaProxy implements AsyncDisposable {
  /** Asked of each Produce request, by its number from 1. */
  fate: (request: number) => Fate = () => 'pass';
  /** Nothing comes through in either direction, and no connection breaks. */
  isSilent = false;
  readonly #servers: Server[] = [];
  readonly #sockets = new Set<Socket>();
  /** By the broker's port, the proxy's. */
  readonly #ports = new Map<number, number>();
  readonly #late: { readonly port: number; readonly frame: Buffer }[] = [];
  #requests = 0;

  static async start(brokers: readonly string[]): Promise<KafkaProxy> {
    const proxy = new KafkaProxy();
    for (const broker of brokers) {
      const port = Number(broker.split(':').at(-1));
      const server = createServer((client) => {
        proxy.#accept(client, port);
      });
      server.listen(0, HOST);
      await once(server, 'listening');
      proxy.#servers.push(server);
      proxy.#ports.set(port, (server.address() as AddressInfo).port);
    }
    return proxy;
  }

  get brokers(): readonly string[] {
    return [...this.#ports.values()].map((port) => `${HOST}:${String(port)}`);
  }

  /** Produce requests so far. */
  get requests(): number {
    return this.#requests;
  }

  /** Breaks all connections. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Sends what was `late` to its broker, and waits for the answers, which go nowhere. Resolves with how many there were. */
  async deliverLate(): Promise<number> {
    const late = this.#late.splice(0);
    for (const { port, frame } of late) {
      const socket = connect(port, HOST);
      socket.write(frame);
      await once(socket, 'data');
      socket.destroy();
    }
    return late.length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cut();
    for (const server of this.#servers) {
      server.close();
      await once(server, 'close');
    }
  }

  #accept(client: Socket, port: number): void {
    const broker = connect(port, HOST);
    const fates = new Map<number, Fate>();
    const end = (): void => {
      client.destroy();
      broker.destroy();
    };
    for (const socket of [client, broker]) {
      this.#sockets.add(socket);
      socket.on('error', end).on('close', () => {
        this.#sockets.delete(socket);
        end();
      });
    }
    const requests = new Frames();
    client.on('data', (chunk: Buffer) => {
      if (this.isSilent) return;
      for (const frame of requests.of(chunk)) {
        const fate = frame.readInt16BE(4) === PRODUCE ? this.fate((this.#requests += 1)) : 'pass';
        fates.set(frame.readInt32BE(8), fate);
        if (fate === 'late') this.#late.push({ port, frame: Buffer.from(frame) });
        if (fate === 'late' || fate === 'lose request') end();
        else broker.write(frame);
      }
    });
    const answers = new Frames();
    broker.on('data', (chunk: Buffer) => {
      if (this.isSilent) return;
      for (const frame of answers.of(chunk)) {
        const fate = fates.get(frame.readInt32BE(4)) ?? 'pass';
        if (fate === 'lose answer') end();
        else if (fate === 'pass') client.write(this.#redirected(frame));
      }
    });
  }

  /** Where an answer names a broker, the port is the proxy's. */
  #redirected(frame: Buffer): Buffer {
    for (const [from, to] of this.#ports) {
      const address = Buffer.concat([Buffer.from([HOST.length + 1]), Buffer.from(HOST), portBytes(from)]);
      for (let at = frame.indexOf(address); at >= 0; at = frame.indexOf(address, at + 1))
        portBytes(to).copy(frame, at + address.length - 4);
    }
    return frame;
  }
}

function portBytes(port: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(port);
  return bytes;
}
