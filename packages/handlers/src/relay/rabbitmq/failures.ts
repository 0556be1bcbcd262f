import { BrokerError, OutageError, reasonOf, unavailable } from '../shared/errors.js';
import type { ValidOptions } from './options.js';

/** Classifies the error with which a connection or its channel has ended. amqplib has some reply codes only in its text. */
export function connectionError({ broker, exchange, queue }: ValidOptions, error: unknown): BrokerError {
  const text = error instanceof Error ? error.message : '';
  if (/\b403 \(ACCESS|Expected ConnectionOpenOk/.test(text))
    return new BrokerError(
      'BROKER_PRIVILEGE',
      `${broker} refused the login, the virtual host or the permission to publish.`,
      'Check the user, password and virtual host in url, and grant write access with rabbitmqctl set_permissions.',
    );
  if (/\b404 \(NOT/.test(text))
    return new BrokerError(
      'BROKER_UNROUTABLE',
      `${broker} has no ${queue === undefined ? `exchange ${exchange}` : `queue ${queue}`}.`,
      'Declare it as durable, or correct its name and the virtual host.',
    );
  const reason = /\b\d{3} \([A-Z_-]+\)/.exec(text)?.[0] ?? reasonOf(error);
  return unavailable(
    broker,
    error === undefined || reason === 'Error' ? 'the connection was closed' : reason,
  );
}

/** The broker's `max_message_size`, if the error says that a message exceeded it. */
export function sizeLimitIn(error: unknown): number | null {
  const limit =
    error instanceof Error
      ? /larger than (?:configured )?max size (\d+)/.exec(error.message)?.[1]
      : undefined;
  return limit === undefined ? null : Number(limit);
}

export function unroutable({ exchange, queue }: ValidOptions): BrokerError {
  return queue === undefined
    ? new BrokerError(
        'BROKER_UNROUTABLE',
        `No binding of the exchange ${exchange} matches the message.`,
        'Bind a queue that takes it, or correct routingKey.',
      )
    : new BrokerError('BROKER_UNROUTABLE', `The queue ${queue} does not exist.`, 'Declare it as durable.');
}

export function rejected({ broker }: ValidOptions): BrokerError {
  return new OutageError(
    'BROKER_REJECTED',
    `${broker} rejected the message, because a queue is full, has no leader or has failed.`,
    "Let consumers empty the queue, or raise its length limit. The broker's log shows a failure. Delivery resumes by itself.",
  );
}
