import type { HandlerContext } from '@strandline/core';
import { Renewal } from '@strandline/core/timing';
import { unavailable, withBrokerDeadline } from './errors.js';
import type { Message } from './message.js';
import type { Publisher } from './relay.js';

/** One connection to a broker. It does not reconnect, and sends nothing again by itself. */
export interface Connection {
  /** False once it is lost or closed. Its unacknowledged messages fail then. */
  readonly isOpen: boolean;
  /** True while the broker has announced that it reads no messages, so that its silence is no sign of a lost connection. */
  readonly isBlocked?: boolean;
  /** The likely cause if a message gets no answer now. */
  readonly causeOfSilence?: string;
  send(message: Message): Promise<void>;
  close(): void;
}

/** Connects. The signal aborts if that takes too long. */
export type Connect<T extends Connection = Connection> = (signal: AbortSignal) => Promise<T>;

/** @throws BrokerError */
export function connectWithin<T extends Connection>(
  broker: string,
  timeout: number,
  connect: Connect<T>,
): Promise<T> {
  return withBrokerDeadline(broker, timeout, async (signal) => {
    const connection = await connect(signal);
    if (signal.aborted) connection.close();
    return connection;
  });
}

/**
 * Publishes over one connection, which is opened when a message needs it. The pipeline's retries and probes therefore set the
 * pace of reconnecting, and no client buffers a message that the pipeline has given up.
 */
export class ReconnectingPublisher implements Publisher {
  readonly #broker: string;
  readonly #timeout: number;
  readonly #connect: Connect;
  readonly #renewal = new Renewal();
  #connection: Connection | null = null;
  #connecting: Promise<Connection> | null = null;
  #acknowledged = 0;
  /** Messages that the current connection has neither acknowledged nor failed, including those that have timed out. */
  #unanswered = 0;

  constructor(broker: string, timeout: number, connect: Connect) {
    this.#broker = broker;
    this.#timeout = timeout;
    this.#connect = connect;
  }

  publish(message: Message, ctx: HandlerContext): Promise<void> {
    // Closing would fail the unanswered messages, and the broker could still store one behind its key's next event.
    if (this.#unanswered === 0 && this.#renewal.take()) this.close();
    if (this.#connection?.isOpen === true) return this.#send(this.#connection, message);
    this.#connecting ??= connectWithin(this.#broker, this.#timeout, this.#connect)
      .then((connection) => {
        this.#unanswered = 0;
        return (this.#connection = connection);
      })
      .finally(() => (this.#connecting = null));
    return this.#connecting.then((connection) => {
      // Ownership may have been lost meanwhile.
      ctx.signal.throwIfAborted();
      return this.#send(connection, message);
    });
  }

  close(): void {
    this.#connection?.close();
  }

  #send(connection: Connection, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      const sent = connection.send(message);
      this.#unanswered += 1;
      const before = this.#acknowledged;
      const timer = setTimeout(() => {
        const cause = connection.causeOfSilence ?? 'the connection is dead';
        reject(unavailable(this.#broker, `no answer within ${String(this.#timeout)} ms: ${cause}`));
        // A connection can die without an error. If other messages were acknowledged, only this one's queue is stuck.
        if (this.#acknowledged === before && connection.isBlocked !== true) connection.close();
      }, this.#timeout);
      const answered = (): void => {
        clearTimeout(timer);
        if (connection === this.#connection) this.#unanswered -= 1;
      };
      sent.then(
        () => {
          answered();
          this.#acknowledged += 1;
        },
        () => {
          answered();
          if (connection.isOpen) this.#renewal.failed();
        },
      );
      sent.then(resolve, reject);
    });
  }
}
