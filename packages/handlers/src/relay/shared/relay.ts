import {
  DeferError,
  type BatchContext,
  type Finding,
  type HandlerContext,
  type HandlerParts,
  type OutboxEvent,
} from '@strandline/core';
import { sendingHandler } from '@strandline/core/mistakes';
import { RemoteRebuilds, type DestinationWording } from '../../rebuild.js';
import { BrokerError } from './errors.js';
import { failed } from './findings.js';
import { messageOf, type Message } from './message.js';
import type { CommonOptions } from './options.js';
import { judgePeers, type RelayName } from './peers.js';

/** A handler for single events and for batches. */
export type BrokerRelay = ((
  given: OutboxEvent | readonly OutboxEvent[],
  ctx: HandlerContext,
) => Promise<void>) &
  Required<Omit<HandlerParts, 'resources'>>;

/** Sends messages to one destination. It keeps no order, and never has two messages of a key from one pipeline. */
export interface Publisher {
  /** Resolves when the broker has acknowledged the message, and otherwise rejects within a bounded time. */
  publish(message: Message, ctx: HandlerContext): Promise<void>;
  /** Closes its connections, without waiting for the broker. */
  close(): void;
}

/** The part of a relay that differs between brokers. */
export interface Broker {
  readonly name: RelayName;
  /** The default number of keys in flight. */
  readonly concurrency: number;
  /** The characters to percent-encode in header values. */
  readonly unsafe: RegExp;
  /** Loads the client library, but does not connect. */
  createPublisher(): Publisher;
  /** A `BrokerError` that it throws becomes a failed check. */
  diagnose(signal: AbortSignal): Promise<readonly Finding[]>;
}

const DESTINATION: DestinationWording = {
  name: 'broker',
  reader: 'consumer',
  ids: 'idempotencyKey',
  place: 'header rebuild or replay',
  guide: 'docs/guides/brokers.md#consuming-in-order',
};

/**
 * The handler of a broker. A broker can reject one message and store the next, so each key has at most one unacknowledged
 * message. The pipeline guarantees that between calls, and `publishKey` within a batch.
 */
export function orderedRelay(options: CommonOptions, broker: Broker): BrokerRelay {
  let publisher: Publisher | null = null;
  let unacknowledged = 0;
  let isClosing = false;
  const rebuilds = new RemoteRebuilds(DESTINATION, options.clearsOnRebuild);

  /** Pipelines can share a handler, and one that stops must not fail the messages of another. */
  const closeIfIdle = (): void => {
    if (!isClosing || unacknowledged > 0) return;
    publisher?.close();
    publisher = null;
    isClosing = false;
  };

  const publish = async (event: OutboxEvent, ctx: HandlerContext): Promise<void> => {
    publisher ??= broker.createPublisher();
    rebuilds.beforeSending(ctx);
    unacknowledged += 1;
    try {
      await publisher.publish(messageOf(event, ctx, options, broker.unsafe), ctx);
    } finally {
      unacknowledged -= 1;
      closeIfIdle();
    }
  };

  const publishKey = async (
    events: readonly OutboxEvent[],
    ctx: HandlerContext & Partial<BatchContext>,
  ): Promise<void> => {
    for (const event of events) {
      try {
        // A batch that has run out of time keeps its progress, and an event that was not sent spends no attempt.
        if (ctx.signal.aborted) throw new DeferError(0);
        await publish(event, ctx);
      } catch (error) {
        // The user's handler can pass an array of one event in a pipeline without `batch`.
        if (ctx.fail === undefined) throw error;
        ctx.fail(event, error);
        return;
      }
    }
  };

  const publishBatch = async (batch: readonly OutboxEvent[], ctx: HandlerContext): Promise<void> => {
    const keys = new Map<string, OutboxEvent[]>();
    for (const event of batch)
      if (keys.get(event.key)?.push(event) === undefined) keys.set(event.key, [event]);
    await Promise.all(Array.from(keys.values(), (events) => publishKey(events, ctx)));
  };

  const handle = (given: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): Promise<void> =>
    'key' in given ? publish(given, ctx) : publishBatch(given, ctx);

  return Object.assign(sendingHandler(handle, rebuilds), {
    concurrency: broker.concurrency,
    // A missing client fails the start. An unreachable broker does not: it opens the circuit breaker.
    open: () =>
      new Promise<void>((resolve) => {
        publisher ??= broker.createPublisher();
        resolve();
      }),
    diagnose: async ({ signal }) => [
      ...(options.client === undefined ? judgePeers(broker.name) : []),
      ...(await broker.diagnose(signal).catch((error: unknown) => {
        if (error instanceof BrokerError) return [failed(error)];
        throw error;
      })),
    ],
    close: () => {
      isClosing = true;
      closeIfIdle();
      return Promise.resolve();
    },
  } satisfies HandlerParts);
}
