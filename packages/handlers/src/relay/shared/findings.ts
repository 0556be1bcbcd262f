import type { Finding } from '@strandline/core';
import { printable } from '@strandline/core/remedy';
import type { BrokerError } from './errors.js';

const CHECKS = {
  client: {
    /** The client library is installed, in a tested version. A pass is not reported. */
    check: 'broker-client',
    why: "The relay publishes through the broker's own client library.",
  },
  reachable: {
    /** The broker answers and accepts the login. For SQS, SNS and Pub/Sub, only a failure is reported. */
    check: 'broker-reachable',
    why: 'While the broker is unreachable or refuses this user, events wait in the log.',
  },
  encrypted: {
    /** Traffic to RabbitMQ, NATS or Pub/Sub is encrypted, or stays on this host. */
    check: 'broker-encrypted',
    why: 'Without TLS, anyone on the network path can read events and passwords.',
  },
  destination: {
    /** The queue, topic or exchange exists, or one stream captures the subjects of every partition. */
    check: 'broker-destination',
    why: 'The relay does not create queues, topics, exchanges or streams.',
  },
  fifo: {
    /** The SQS queue or SNS topic is FIFO. */
    check: 'broker-fifo',
    why: 'Only a FIFO queue or topic keeps the order of a key.',
  },
  routing: {
    /**
     * Each key reaches one queue: every partition is bound once, the exchange does not hash, the stream has no interest retention,
     * or the topic has subscriptions: on SNS with raw delivery and filter policies that fit `escapeQuotes`, on Pub/Sub without filters.
     * RabbitMQ needs its management API.
     */
    check: 'broker-routing',
    why: 'A message that the broker passes to nobody fails, or is dropped.',
  },
  durable: {
    /** RabbitMQ's queues are durable, or the stream has file storage and three replicas, and no limit or expiry drops messages. */
    check: 'broker-durable',
    why: 'An acknowledged event is settled. If the broker loses it, only a replay delivers it again.',
  },
  order: {
    /**
     * No message can pass another: RabbitMQ's queues have a single active consumer and a large finite delivery limit, each NATS
     * partition has one consumer with one pending message and unlimited deliveries, or AWS's queues are FIFO without a redrive policy.
     * Pub/Sub has the endpoint of one region, and subscriptions with message ordering and no dead-letter topic.
     */
    check: 'broker-consumer-order',
    why: "The broker's settings decide whether consumers keep the order of a key.",
  },
} as const;

type Subject = keyof typeof CHECKS;

export function pass(subject: Subject, found: string): Finding {
  return { ...CHECKS[subject], result: 'pass', found, remedy: null };
}

export function warn(subject: Subject, found: string, remedy: string): Finding {
  return { ...CHECKS[subject], result: 'warn', found, remedy };
}

export function fail(subject: Subject, found: string, remedy: string): Finding {
  return { ...CHECKS[subject], result: 'fail', found, remedy };
}

export function unchecked(subject: Subject, reason: string, remedy: string): Finding {
  return warn(subject, `could not be checked: ${reason}`, remedy);
}

/** The queues, consumers or partitions that have a fault, and what to say about them. */
export type Fault = readonly [names: readonly (string | number)[], found: string, remedy: string];

const NAMES_SHOWN = 10;

export function listed(names: Fault[0]): string {
  const more = names.length - NAMES_SHOWN;
  return printable(names.slice(0, NAMES_SHOWN).join(', ')) + (more > 0 ? ` and ${String(more)} more` : '');
}

/** A warning for each fault that anything has, or else one pass. */
export function warnings(subject: Subject, passed: string, faults: readonly Fault[]): Finding[] {
  const found = faults.filter(([names]) => names.length > 0);
  if (found.length === 0) return [pass(subject, passed)];
  return found.map(([names, fault, remedy]) => warn(subject, `${fault}: ${listed(names)}`, remedy));
}

const SUBJECTS: Partial<Record<BrokerError['code'], Subject>> = {
  BROKER_CLIENT: 'client',
  BROKER_CONFIG: 'fifo',
  BROKER_UNROUTABLE: 'destination',
};

/** The finding for an error that the relay would also meet when it publishes. */
export function failed({ code, message, remedy }: BrokerError): Finding {
  return fail(SUBJECTS[code] ?? 'reachable', `${code}: ${message.slice(0, -remedy.length).trim()}`, remedy);
}

export function encryption(hosts: readonly string[], isEncrypted: boolean, remedy: string): Finding {
  if (isEncrypted) return pass('encrypted', 'encrypted');
  return hosts.every((host) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(host))
    ? pass('encrypted', 'the broker is on this host')
    : warn('encrypted', 'nothing is encrypted', remedy);
}
