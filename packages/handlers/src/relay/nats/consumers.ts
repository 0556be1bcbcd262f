import type { ConsumerConfig } from '@nats-io/jetstream';
import type { Finding } from '@strandline/core';
import { warnings } from '../shared/findings.js';
import { covers, overlaps } from './subjects.js';

/**
 * Judges whether the durable consumers that read the relay's subjects get each key's events in order.
 *
 * @param patterns the subjects of each partition, or all subjects without partitions
 * @param hasTypes the subjects have the event's type, whose values the filters may well list
 */
export function judgeConsumers(
  all: readonly ConsumerConfig[],
  patterns: readonly string[],
  hasTypes: boolean,
): Finding[] {
  const reads = (consumer: ConsumerConfig, pattern: string): boolean =>
    filtersOf(consumer).some((filter) => overlaps(filter, pattern));
  const consumers = all.filter((one) => patterns.some((pattern) => reads(one, pattern)));
  const filters = consumers.flatMap(filtersOf);
  const those = (test: (consumer: ConsumerConfig) => boolean): string[] =>
    consumers.filter(test).map(({ durable_name: name = '' }) => name);
  const isShared = (one: ConsumerConfig): boolean =>
    consumers.some((other) => other !== one && filtersOf(other).some((filter) => reads(one, filter)));
  return warnings(
    'order',
    `consumers, each with one unacknowledged message at most: ${String(consumers.length)}`,
    [
      [
        patterns.filter(
          (pattern) => !filters.some((filter) => (hasTypes ? overlaps : covers)(filter, pattern)),
        ),
        'subjects without a durable consumer',
        "Create one for each, with that filter and max_ack_pending 1, or give the relay's subject and partitions the consumers' form.",
      ],
      [
        those((one) => one.max_ack_pending !== 1 || one.ack_policy === 'none'),
        'consumers in which later messages pass one that has failed',
        'Set max_ack_pending to 1, with explicit acknowledgements.',
      ],
      [
        those(({ max_deliver: limit = -1 }) => limit > 0),
        'consumers that give a message up at max_deliver, so that later ones pass it',
        'Set max_deliver to -1.',
      ],
      [
        those(isShared),
        'consumers whose filters overlap, so that each gets the same events',
        'Keep one consumer for each partition, unless they belong to different services.',
      ],
    ],
  );
}

function filtersOf({ filter_subject: one = '', filter_subjects: several = [] }: ConsumerConfig): string[] {
  return several.length > 0 ? several : [one === '' ? '>' : one];
}
