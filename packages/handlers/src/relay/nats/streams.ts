import type { Finding } from '@strandline/core';
import { templatesOf } from '../shared/address.js';
import { BrokerError } from '../shared/errors.js';
import { fail, listed, pass, unchecked, warn } from '../shared/findings.js';
import type { NatsConnection, Stream } from './connection.js';
import { judgeConsumers } from './consumers.js';
import type { ValidOptions } from './options.js';
import { covers, overlaps, patternOf } from './subjects.js';

const SAFE_REPLICAS = 3;

/** Checks the streams that capture the relay's subjects, and their consumers. */
export async function checkStreams(
  connection: NatsConnection,
  { subject, partitions }: ValidOptions,
): Promise<Finding[]> {
  if (typeof subject !== 'string')
    return [
      unchecked(
        'destination',
        'the subject is a function',
        'Make sure that a stream captures each of its results.',
      ),
    ];
  const pattern = patternOf(subject);
  const streams = await unlessDenied(connection.streams(pattern));
  if (streams === null)
    return [
      unchecked(
        'destination',
        'this user may not list streams',
        'Allow it to publish to $JS.API.STREAM.LIST.',
      ),
    ];
  if (streams.length === 0)
    return [
      fail(
        'destination',
        `no stream captures ${pattern}`,
        `Create a stream with the subject ${pattern} and file storage.`,
      ),
    ];
  const patterns = templatesOf(subject, partitions).map(patternOf);
  const consumers = await unlessDenied(Promise.all(streams.map(({ name }) => connection.consumers(name))));
  return [
    judgeSubjects(streams, subject, patterns),
    ...streams.flatMap(judgeRetention),
    ...streams.map(judgeStorage),
    ...streams.flatMap(judgeLimits),
    ...(consumers === null
      ? [
          unchecked(
            'order',
            'this user may not list consumers',
            'Allow it to publish to $JS.API.CONSUMER.LIST.*.',
          ),
        ]
      : judgeConsumers(consumers.flat(), patterns, subject.includes('${type}'))),
  ];
}

/** A user that may only publish is valid. */
async function unlessDenied<T>(request: Promise<T>): Promise<T | null> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof BrokerError && error.code === 'BROKER_PRIVILEGE') return null;
    throw error;
  }
}

/** @param patterns the subjects of each partition */
function judgeSubjects(streams: readonly Stream[], template: string, patterns: readonly string[]): Finding {
  const pattern = patternOf(template);
  const capturing = (part: string, test: typeof overlaps): number =>
    streams.filter(({ subjects }) => subjects.some((own) => test(own, part))).length;
  const widen = `Give one stream the subject ${pattern}.`;
  const missed = patterns.filter((part) => capturing(part, overlaps) === 0);
  if (missed.length > 0) return fail('destination', `no stream captures ${listed(missed)}`, widen);
  const found = `streams with subjects in ${pattern}: ${streams.map(({ name }) => name).join(', ')}`;
  if (patterns.some((part) => capturing(part, overlaps) > 1))
    return warn(
      'destination',
      found,
      'Capture all events of a key in one stream, because streams have no common order.',
    );
  // A stream may well list the types, which are not known here.
  return template.includes('${type}') || patterns.every((part) => capturing(part, covers) > 0)
    ? pass('destination', found)
    : warn('destination', `${found}; they capture only some keys`, widen);
}

function judgeLimits({ name, discard, ...limits }: Stream): Finding[] {
  const dropping = [
    discard === 'old' && limits.max_msgs > 0 && 'max_msgs',
    discard === 'old' && limits.max_bytes > 0 && 'max_bytes',
    !limits.discard_new_per_subject && limits.max_msgs_per_subject > 0 && 'max_msgs_per_subject',
  ].filter(Boolean);
  if (dropping.length === 0) return [];
  const found = `${name} drops its oldest messages at ${dropping.join(' and ')}, even if no consumer has read them`;
  return [warn('durable', found, 'Use workqueue retention with discard new, or remove the limit.')];
}

function judgeRetention({ name, retention, consumers }: Stream): Finding[] {
  if (retention !== 'interest') return [];
  return [
    (consumers === 0 ? fail : warn)(
      'routing',
      `${name} has interest retention, so it drops events that no consumer's filter matches; consumers: ${String(consumers)}`,
      'Create durable consumers for all its subjects, or use a stream with limits retention.',
    ),
  ];
}

function judgeStorage({ name, storage, num_replicas: replicas, ...flags }: Stream): Finding {
  if (flags.no_ack === true || flags.sealed)
    return fail(
      'durable',
      `${name} is sealed, or does not acknowledge messages`,
      'Use a stream without sealed and no_ack.',
    );
  const found = `${name} has ${storage} storage; replicas: ${String(replicas)}`;
  if (storage !== 'file') return fail('durable', found, 'Create the stream with file storage.');
  return replicas >= SAFE_REPLICAS
    ? pass('durable', found)
    : warn(
        'durable',
        found,
        `Use ${String(SAFE_REPLICAS)} replicas. A server acknowledges before it syncs its disk.`,
      );
}
