import { createServer, connect, type Server, type Socket } from 'node:net';
import { once } from 'node:events';
import { Wire } from './tcp-wire.js';

interface Pair {
  readonly client: Socket;
  readonly server: Socket;
  /** What the client said first tells what kind of session it is; at MySQL, its last command. */
  isReplication: boolean;
  frozen: boolean;
  readonly wires: Wire[];
}

/** Of a chunk another one; chunks are what the network makes of what is said. */
export type Rewrite = (chunk: Buffer) => Buffer;

export type SessionKind = 'replication' | 'sql' | 'all';

/**
 * A network between a client and a Postgres, MySQL, Redis or Kafka server that can break in three ways: dead, where connections
 * stay open and nothing comes through, as when a firewall forgets them (`freeze`); cut, where both ends hear at once that
 * they are gone, and nobody gets through (`cut`); and slow (`delay`).
 */
export class TcpProxy implements AsyncDisposable {
  /** Is called with each chunk from a client. If it returns true, the server gets that, and the connection is cut before its answer. */
  onRequest: ((chunk: Buffer) => boolean) | null = null;
  readonly #target: URL;
  readonly #rewrite: Rewrite;
  readonly #server: Server;
  readonly #pairs = new Set<Pair>();
  #frozenFromNowOn = false;
  #isCut = false;
  #delayMs = 0;
  #accepted = 0;
  #roundTrips = 0;
  #doomed: { connection: number; readonly chunks: number } | null = null;

  /**
   * @param rewrite what the server says, as the client gets it
   * @param port a free one by default
   */
  static async start(targetUrl: string, rewrite: Rewrite = (chunk) => chunk, port = 0): Promise<TcpProxy> {
    const proxy = new TcpProxy(new URL(targetUrl), rewrite);
    proxy.#server.listen(port, '127.0.0.1');
    await once(proxy.#server, 'listening');
    return proxy;
  }

  /** For a test that reads or rewrites the protocol, counts its chunks, or tells the kinds of sessions apart. Its `url` disables TLS. */
  static startPlain(targetUrl: string, rewrite?: Rewrite): Promise<TcpProxy> {
    const url = new URL(targetUrl);
    // The spellings that the drivers understand too.
    if (url.protocol === 'mysql:') url.searchParams.set('ssl', 'false');
    else url.searchParams.set('sslmode', 'disable');
    return TcpProxy.start(url.href, rewrite);
  }

  private constructor(target: URL, rewrite: Rewrite) {
    this.#target = target;
    this.#rewrite = rewrite;
    this.#server = createServer((client) => {
      this.#accept(client);
    });
  }

  /** The target's connection string, through the proxy. */
  get url(): string {
    const url = new URL(this.#target);
    const address = this.#server.address();
    url.hostname = '127.0.0.1';
    url.port = String(typeof address === 'object' ? address?.port : '');
    return url.href;
  }

  /** Connections so far. */
  get accepted(): number {
    return this.#accepted;
  }

  /** The open connections that read no log. */
  get sqlSessions(): number {
    return [...this.#pairs].filter(({ isReplication }) => !isReplication).length;
  }

  /** The longest chain of requests, on any connections, in which each was sent after the reply to the one before. */
  get roundTrips(): number {
    return this.#roundTrips;
  }

  /** Forwards nothing more on the connections of this kind that are open now; newer ones work. */
  freeze(kind: SessionKind = 'all'): void {
    for (const pair of this.#pairs) {
      if (kind !== 'all' && pair.isReplication !== (kind === 'replication')) continue;
      pair.frozen = true;
      pair.client.pause();
      pair.server.pause();
    }
  }

  /** Accepts new connections and forwards nothing on them, until `thaw`. */
  freezeNewOnes(): void {
    this.#frozenFromNowOn = true;
  }

  /** New connections work again; those that are frozen stay so. */
  thaw(): void {
    this.#frozenFromNowOn = false;
  }

  /** Frozen connections deliver what they have held back, and work again. */
  unfreeze(): void {
    this.thaw();
    for (const pair of this.#pairs) {
      pair.frozen = false;
      pair.client.resume();
      pair.server.resume();
    }
  }

  /** Ends all connections, and refuses new ones until `mend`. What was on the way is lost. */
  cut(): void {
    this.#isCut = true;
    for (const pair of this.#pairs) this.#end(pair);
  }

  /** New connections go to the host and port of this URL, as after a failover. */
  redirect(targetUrl: string): void {
    this.#target.host = new URL(targetUrl).host;
  }

  /** After a `cut` new connections work again. */
  mend(): void {
    this.#isCut = false;
  }

  /** From now on everything arrives so many milliseconds later, in both directions, on all connections; 0 ends it. */
  delay(milliseconds: number): void {
    this.#delayMs = milliseconds;
  }

  /** The n-th connection from now on dies after so many chunks from the server; all others work. */
  freezeLater(doomed: { readonly connection: number; readonly chunks: number }): void {
    this.#doomed = { ...doomed };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const pair of this.#pairs) this.#end(pair);
    this.#server.close();
    await once(this.#server, 'close');
  }

  #end(pair: Pair): void {
    this.#pairs.delete(pair);
    for (const wire of pair.wires) wire.cut();
    pair.client.destroy();
    pair.server.destroy();
  }

  #accept(client: Socket): void {
    if (this.#isCut) {
      client.on('error', () => undefined);
      client.resetAndDestroy();
      return;
    }
    this.#accepted += 1;
    const server = connect(Number(this.#target.port || 5432), this.#target.hostname);
    // Nagle's algorithm would add tens of milliseconds to many statements.
    for (const socket of [client, server]) socket.setNoDelay();
    const pair: Pair = { client, server, isReplication: false, frozen: this.#frozenFromNowOn, wires: [] };
    this.#pairs.add(pair);
    let chunksLeft = this.#chunksOfNext();
    let depth = this.#roundTrips + 1;
    server.on('data', () => {
      this.#roundTrips = Math.max(this.#roundTrips, depth);
      chunksLeft -= 1;
      if (chunksLeft < 0) pair.frozen = true;
    });
    client.once('data', (startup: Buffer) => {
      pair.isReplication ||= startup.includes('replication\0database');
    });
    client.on('data', (command: Buffer) => {
      depth = this.#roundTrips + 1;
      pair.isReplication ||= isBinlogDump(command);
      if (this.onRequest?.(command) === true)
        server.prependOnceListener('data', () => {
          this.#end(pair);
        });
    });
    const forward = (from: Socket, to: Socket): void => {
      const wire = new Wire(() => this.#delayMs);
      pair.wires.push(wire);
      from.on('data', (chunk: Buffer) => {
        wire.carry(() => {
          // What was read before it froze is lost with the rest.
          if (pair.frozen || to.destroyed) return;
          if (!to.write(from === server ? this.#rewrite(chunk) : chunk)) from.pause();
        });
      });
      to.on('drain', () => {
        if (!pair.frozen) from.resume();
      });
      // Of a dead connection neither end hears that the other is gone.
      const end = (): void => {
        if (pair.frozen) return;
        this.#pairs.delete(pair);
        to.destroy();
      };
      from.on('error', () => {
        wire.carry(end);
      });
      from.on('close', () => {
        wire.carry(end);
      });
    };
    forward(client, server);
    forward(server, client);
    if (pair.frozen) this.freeze();
  }

  /** How much the connection that comes now may hear from the server. */
  #chunksOfNext(): number {
    const doomed = this.#doomed;
    if (doomed === null) return Infinity;
    doomed.connection -= 1;
    if (doomed.connection > 0) return Infinity;
    this.#doomed = null;
    return doomed.chunks;
  }
}

/** COM_BINLOG_DUMP and COM_BINLOG_DUMP_GTID, after four bytes of length and number. A login's random bytes have another number. */
function isBinlogDump(packet: Buffer): boolean {
  return (
    packet.length > 4 &&
    packet.readUIntLE(0, 3) === packet.length - 4 &&
    packet[3] === 0 &&
    [0x12, 0x1e].includes(packet[4] ?? 0)
  );
}
