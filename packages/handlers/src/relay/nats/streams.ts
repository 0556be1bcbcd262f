import type { Finding } from '@strandline/core';
import { BrokerError } from '../shared/errors.js';
import { fail, pass, unchecked, warn } from '../shared/findings.js';
import type { NatsConnection, Stream } from './connection.js';
import type { ValidOptions } from './options.js';

const SAFE_REPLICAS = 3;

/** Checks the streams that capture the relay's subjects. */
export async function checkStreams(
  connection: NatsConnection,
  { subject }: ValidOptions,
): Promise<Finding[]> {
  if (typeof subject !== 'string')
    return [
      unchecked(
        'destination',
        'the subject is a function',
        'Make sure that a stream captures each of its results.',
      ),
    ];
  // A type can be several tokens.
  const pattern = subject.replace(/[^.]*\$\{type\}.*/, '>').replaceAll(/[^.]*\$\{key\}[^.]*/g, '*');
  let streams: Stream[];
  try {
    streams = await connection.streams(pattern);
  } catch (error) {
    // A user that may only publish is valid.
    if (!(error instanceof BrokerError && error.code === 'BROKER_PRIVILEGE')) throw error;
    return [
      unchecked(
        'destination',
        'this user may not list streams',
        'Allow it to publish to $JS.API.STREAM.LIST.',
      ),
    ];
  }
  if (streams.length === 0)
    return [
      fail(
        'destination',
        `no stream captures ${pattern}`,
        `Create a stream with the subject ${pattern} and file storage.`,
      ),
    ];
  const found = `streams with subjects in ${pattern}: ${streams.map(({ name }) => name).join(', ')}`;
  return [
    streams.length === 1
      ? pass('destination', found)
      : warn(
          'destination',
          found,
          'Capture all events of a key in one stream, because streams have no common order.',
        ),
    ...streams.flatMap(judgeRetention),
    ...streams.map(judgeStorage),
  ];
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
