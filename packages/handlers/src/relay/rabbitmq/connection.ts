import { DeferError } from '@strandline/core';
import type { ChannelModel, ConfirmChannel, Message as Returned } from 'amqplib';
import { addressOf } from '../shared/address.js';
import { tooLarge, unavailable } from '../shared/errors.js';
import type { Message } from '../shared/message.js';
import type { Connection } from '../shared/reconnecting-publisher.js';
import { connectionError, rejected, sizeLimitIn, unroutable } from './failures.js';
import { ROUTING_KEY, type RabbitmqClient, type ValidOptions } from './options.js';

/** amqplib encodes the headers in a buffer of 64 KiB, and they must fit in one frame. */
const MAX_HEADER_BYTES = 60_000;
/** Milliseconds in which the broker can answer a graceful close. */
const CLOSE_TIMEOUT = 1_000;
const ALARM = 'it is full: a memory or disk alarm blocks publishers';
const CONTENT_TYPES = {
  json: 'application/json',
  text: 'text/plain',
  bytes: 'application/octet-stream',
} as const;

/** A connection with one channel in confirm mode. An error of either ends both. */
export class RabbitmqConnection implements Connection {
  isOpen = true;
  isBlocked = false;
  readonly #options: ValidOptions;
  readonly #socket = new AbortController();
  /** How many messages of each id the broker has returned and not yet confirmed. */
  readonly #returned = new Map<string, number>();
  #model: ChannelModel | null = null;
  #channel: ConfirmChannel | null = null;
  #error: unknown;
  readonly #maxBytes: number;

  /**
   * The broker does not announce its size limit. It closes the channel at a larger message, which interrupts other keys too, so
   * the connection that follows applies the limit itself. Any later one asks again, since the limit may have been raised.
   */
  constructor(options: ValidOptions, previous: RabbitmqConnection | null) {
    this.#options = options;
    this.#maxBytes = (previous === null ? null : sizeLimitIn(previous.#error)) ?? Infinity;
  }

  get causeOfSilence(): string {
    return this.isBlocked
      ? ALARM
      : 'the queue has no leader, the broker throttles, or the connection is dead';
  }

  /** @throws BrokerError */
  async open(client: RabbitmqClient, signal: AbortSignal): Promise<this> {
    const { url, tls } = this.#options;
    const lost = (error?: unknown): void => {
      this.#error ??= error;
      this.close();
    };
    signal.addEventListener('abort', () => {
      this.#socket.abort();
    });
    try {
      const clientProperties = { connection_name: 'strandline' };
      const socketOptions = {
        ...tls,
        noDelay: true,
        keepAlive: true,
        signal: this.#socket.signal,
        clientProperties,
      };
      this.#model = (await client.connect(url, socketOptions)) as ChannelModel;
      this.#model.on('error', lost).on('close', lost);
      this.#model
        .on('blocked', () => (this.isBlocked = true))
        .on('unblocked', () => (this.isBlocked = false));
      this.#channel = await this.#model.createConfirmChannel();
      // Before amqplib's own listener, which fails the unconfirmed messages.
      this.#channel.on('error', lost).prependListener('close', lost);
      this.#channel.on('return', ({ properties }: Returned) => {
        const id = String(properties.messageId);
        this.#returned.set(id, (this.#returned.get(id) ?? 0) + 1);
      });
      return this;
    } catch (error) {
      lost(error);
      throw connectionError(this.#options, error);
    }
  }

  /** @throws BrokerError `BROKER_UNROUTABLE` unless the exchange or queue exists */
  async checkDestination(): Promise<void> {
    const { exchange, queue } = this.#options;
    try {
      await (queue === undefined ? this.#channel?.checkExchange(exchange) : this.#channel?.checkQueue(queue));
    } catch (error) {
      throw connectionError(this.#options, error);
    }
  }

  send({ event, id, headers, body }: Message): Promise<void> {
    const { broker, exchange, routingKey, partitions } = this.#options;
    const address = addressOf(event, routingKey, ROUTING_KEY, partitions);
    const content = Buffer.isBuffer(body) ? body : Buffer.from(body ?? '');
    if (content.length > this.#maxBytes) throw bodyTooLarge(this.#maxBytes);
    if (sizeOf(headers) > MAX_HEADER_BYTES)
      throw tooLarge(
        `${String(MAX_HEADER_BYTES)} bytes of headers`,
        'Remove the large one with the option headers',
      );
    if (this.isBlocked) throw unavailable(broker, ALARM);
    // Without `mandatory`, the broker confirms a message that it has routed nowhere.
    const properties = {
      mandatory: true,
      persistent: true,
      messageId: id,
      contentType: CONTENT_TYPES[event.payloadFormat],
      ...(event.type !== null && ROUTING_KEY.isValid(event.type) && { type: event.type }),
      headers,
    };
    return new Promise((resolve, reject) => {
      const confirmed = (error: unknown): void => {
        if (this.#wasReturned(id)) reject(unroutable(this.#options));
        else if (error === null) resolve();
        else if (this.isOpen) reject(rejected(this.#options));
        else
          // The connection reports its error after it has closed the channel.
          queueMicrotask(() => {
            reject(this.#closedError(content.length));
          });
      };
      if (this.isOpen) this.#channel?.publish(exchange, address, content, properties, confirmed);
      else reject(this.#closedError(content.length));
    });
  }

  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    // Not inside amqplib's handling of the event that has led here.
    queueMicrotask(() => void this.#model?.close().catch(() => undefined));
    setTimeout(() => {
      this.#socket.abort();
    }, CLOSE_TIMEOUT).unref();
  }

  /** A message is sent again at once if the channel was closed because of another one's size. */
  #closedError(bytes: number): Error {
    const limit = sizeLimitIn(this.#error);
    if (limit === null) return connectionError(this.#options, this.#error);
    return bytes > limit ? bodyTooLarge(limit) : new DeferError(0);
  }

  /** The broker returns a message before it confirms it. After a timeout, two messages can have one id. */
  #wasReturned(id: string): boolean {
    const count = this.#returned.get(id);
    if (count === undefined) return false;
    if (count === 1) this.#returned.delete(id);
    else this.#returned.set(id, count - 1);
    return true;
  }
}

function sizeOf(headers: Message['headers']): number {
  let bytes = 0;
  // Each field also has two lengths and a type.
  for (const name in headers) bytes += name.length + Buffer.byteLength(headers[name] ?? '') + 6;
  return bytes;
}

function bodyTooLarge(limit: number): Error {
  return tooLarge(`RabbitMQ's limit of ${String(limit)} bytes`, 'Raise max_message_size, restart the broker');
}
