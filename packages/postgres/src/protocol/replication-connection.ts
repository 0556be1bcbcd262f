import { StrandlineError } from '@strandline/core';
import { endClient, quoteName, selectAtLogin } from '@strandline/sql';
import type pg from 'pg';
import { LogicalReplicationService } from 'pg-logical-replication';
import { rawConnection, type Connector } from '../connection/connection.js';
import { NO_TRANSACTION_LIMIT } from '../connection/session-settings.js';
import { PostgresSourceError } from '../config/errors.js';
import { formatLsn, type Lsn } from '../position/lsn.js';
import { toPostgresMicros } from '../position/timestamps.js';
import { readFrames } from './frames.js';

/** Receives the connection's events, synchronously and in stream order. */
export interface ReplicationListener {
  /** One pgoutput message, from `at` to the end of the buffer, which is valid only during the call. A throw ends the connection. */
  message(buffer: Buffer, at: number): void;
  keepalive(walEnd: Lsn): void;
  /** Called once, when the session ends for any reason. */
  ended(error: unknown): void;
}

/** A slot that lives as long as the session that reads it. */
export interface SessionSlot {
  readonly name: string;
  /** Creates the slot on that session. `StreamOptions.deadline` is suspended meanwhile. */
  create(client: pg.Client): Promise<void>;
}

interface StreamOptions {
  /** The name of an existing slot, or a temporary slot to create first. */
  readonly slot: string | SessionSlot;
  readonly publication: string;
  readonly messages: boolean;
  readonly start: Lsn;
  /** Milliseconds that the server may take to start the stream. */
  readonly deadline: number;
}

/**
 * One streaming replication session over pg-logical-replication, whose frames `readFrames` reads. The library's
 * acknowledgements are off, because they report what was received and not what was saved: see `standbyStatus`.
 */
export class ReplicationConnection {
  readonly #connector: Connector;
  readonly #listener: ReplicationListener;
  #client: pg.Client | null = null;
  #serverProcess: number | null = null;
  #ending = false;
  #ended = false;
  #confirmed: Lsn = 0n;
  #receivedAt: number = performance.now();

  constructor(connector: Connector, listener: ReplicationListener) {
    this.#connector = connector;
    this.#listener = listener;
  }

  /** Resolves once the server is streaming and this session holds the slot. Rejects with the server's error. */
  async start(options: StreamOptions): Promise<void> {
    const deadline = new Deadline(options.deadline, () => {
      const error = new Error('Connection terminated: the server did not start the stream in time');
      this.fail(error);
      return error;
    });
    deadline.start();
    try {
      await Promise.race([this.#start(options, deadline), deadline.passed]);
    } catch (error) {
      this.#end(error);
      throw error;
    } finally {
      deadline.stop();
    }
    this.#receivedAt = performance.now();
  }

  /** Stops reading the socket. The server blocks once the buffers are full, but still reads status messages. */
  pause(): void {
    if (this.#client !== null) rawConnection(this.#client).stream.pause();
  }

  resume(): void {
    // The time spent paused does not count as silence of the server.
    this.#receivedAt = performance.now();
    if (this.#client !== null) rawConnection(this.#client).stream.resume();
  }

  /** The pid of the WAL sender; null until the session is open. */
  get serverProcess(): number | null {
    return this.#serverProcess;
  }

  /** Milliseconds since data was last received. */
  get silence(): number {
    return performance.now() - this.#receivedAt;
  }

  /**
   * Reports that everything that committed before `lsn` is settled and saved.
   *
   * A second message at once takes the flush LSN back, which leaves the slot where it is. The server does not choose a WAL sender
   * without one as a synchronous standby. If it chose this one, commits would wait for it instead of a real standby.
   */
  confirm(lsn: Lsn): void {
    if (lsn <= this.#confirmed) return;
    this.#confirmed = lsn;
    const now = Date.now();
    this.#send(standbyStatus(lsn, lsn, false, now), standbyStatus(lsn, 0n, false, now));
  }

  /** Shows the server that this reader is alive. */
  sendStatus(requestReply: boolean): void {
    this.#send(standbyStatus(this.#confirmed, 0n, requestReply, Date.now()));
  }

  /** Ends the session. It waits only briefly for an unresponsive server. */
  async close(): Promise<void> {
    if (this.#ending) return;
    this.#ending = true;
    if (this.#client === null) return;
    // A paused socket would never see the server's end.
    rawConnection(this.#client).stream.resume();
    await endClient(this.#client);
    this.#end(new Error('Connection closed'));
  }

  async #start(options: StreamOptions, deadline: Deadline): Promise<void> {
    const service = new LogicalReplicationService(this.#connector.replicationConfig, {
      acknowledge: { auto: false, timeoutSeconds: 0 },
    });
    service.on('error', (error) => {
      this.#end(error);
    });
    const started = new Promise<void>((resolve) => {
      service.once('start', resolve);
    });
    const plugin = {
      name: 'pgoutput',
      options,
      start: (client: pg.Client): Promise<void> => this.#stream(client, options, deadline),
      parse: (): never => {
        throw new Error('pg-logical-replication has read a frame');
      },
    };
    // An end without an error is a failure too.
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- the library does not export the base class
    const ended = service.subscribe(plugin, slotName(options.slot)).then(() => {
      throw new Error('Connection terminated by the server');
    });
    ended.catch((error: unknown) => {
      this.#end(error);
    });
    await Promise.race([started, ended]);
  }

  /** Settles when the stream ends. */
  async #stream(client: pg.Client, options: StreamOptions, deadline: Deadline): Promise<void> {
    this.#client = client;
    const { stream } = rawConnection(client);
    // The connection failed while this session was opening. Nothing else would close it, and it would hold the slot.
    if (this.#ending) stream.destroy();
    readFrames(client, {
      message: (buffer, at) => {
        if (!this.#ending) this.#listener.message(buffer, at);
      },
      keepalive: (walEnd, wantsReply) => {
        if (this.#ending) return;
        this.#listener.keepalive(walEnd);
        if (wantsReply) this.sendStatus(false);
      },
      failed: (error) => {
        this.fail(error instanceof StrandlineError ? error : undecodable(error));
      },
    });
    this.#serverProcess = Number((await selectAtLogin(client, NO_TRANSACTION_LIMIT))?.['pid']);
    if (typeof options.slot !== 'string') {
      deadline.stop();
      await options.slot.create(client);
      deadline.start();
    }
    // Once per socket read, because reading the clock for each message would cost as much as decoding it.
    stream.on('data', () => {
      this.#receivedAt = performance.now();
    });
    await client.query(startReplication(options));
  }

  /** Destroys the socket. Nothing after the failure may be read or confirmed. */
  fail(error: unknown): void {
    this.#ending = true;
    this.#end(error);
    if (this.#client !== null) rawConnection(this.#client).stream.destroy();
  }

  #end(error: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#listener.ended(error);
  }

  /** In one packet, so that the server reads the messages together. */
  #send(...messages: readonly Buffer[]): void {
    const client = this.#client;
    if (client === null || this.#ending) return;
    const connection = rawConnection(client);
    if (!connection.stream.writable) return;
    connection.stream.cork();
    for (const message of messages) connection.sendCopyFromChunk(message);
    connection.stream.uncork();
  }
}

export function slotName(slot: string | SessionSlot): string {
  return typeof slot === 'string' ? slot : slot.name;
}

/** Protocol 1 sends a transaction once it has committed, as a whole. */
function startReplication({ slot, publication, messages, start }: StreamOptions): string {
  const options = [
    "proto_version '1'",
    // A replication command has no E'…' strings, and a backslash is never an escape in it.
    `publication_names '${quoteName(publication).replaceAll("'", "''")}'`,
    ...(messages ? ["messages 'true'"] : []),
  ];
  const name = quoteName(slotName(slot));
  return `START_REPLICATION SLOT ${name} LOGICAL ${formatLsn(start)} (${options.join(', ')})`;
}

function undecodable(cause: unknown): Error {
  return new PostgresSourceError(
    'PG_PROTOCOL',
    'A replication message could not be decoded.',
    "The stream stopped before it. Check the error's cause, and whether there is a proxy between Strandline and the server.",
    { cause },
  );
}

/**
 * The standby status update of the streaming replication protocol
 * (https://www.postgresql.org/docs/current/protocol-replication.html): 'r', three LSNs, a time and a flag.
 *
 * `flushed` is reported exactly. When two transactions commit back to back, the second's commit record starts exactly
 * at the end of the first's. One byte more makes the server skip the second permanently.
 *
 * @param requestReply asks the server for a keepalive, which shows that the connection is alive
 */
export function standbyStatus(written: Lsn, flushed: Lsn, requestReply: boolean, unixMillis: number): Buffer {
  const message = Buffer.allocUnsafe(34);
  message[0] = 0x72; // r
  message.writeBigUInt64BE(written, 1);
  message.writeBigUInt64BE(flushed, 9); // becomes the slot's confirmed LSN, unless it is 0
  message.writeBigUInt64BE(written, 17); // applied
  message.writeBigInt64BE(toPostgresMicros(unixMillis), 25);
  message[33] = requestReply ? 1 : 0;
  return message;
}

/** A timeout that can be stopped and restarted. */
class Deadline {
  /** Rejects with the error from `onExpired` when the time is up. */
  readonly passed: Promise<never>;
  readonly #milliseconds: number;
  #timer: NodeJS.Timeout | undefined;
  #pass: () => void = () => undefined;

  constructor(milliseconds: number, onExpired: () => Error) {
    this.#milliseconds = milliseconds;
    this.passed = new Promise((_, reject) => {
      this.#pass = () => {
        reject(onExpired());
      };
    });
    this.passed.catch(() => undefined);
  }

  /** Starts the full timeout again. */
  start(): void {
    this.#timer = setTimeout(this.#pass, this.#milliseconds);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}
