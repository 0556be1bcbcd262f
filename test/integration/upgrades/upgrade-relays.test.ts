import { restoreEvent } from '@strandline/core';
import * as strandline from 'strandline';
import * as testing from 'strandline/testing';
import { describe, expect, test } from 'vitest';
import { partitionOf } from '../../../packages/kafka/src/relay/wire/murmur2.js';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { rebuilding, RELAYS, sending } from '../../upgrade/relays.js';

// Across an upgrade, brokers deduplicate by the ids, and keep the order by the group, routing key or partition.
describe.each(releases('relays'))('release %s', (release) => {
  const { events, messages, rebuilds = {}, partitions } = fixture(release, 'relays');

  test.each(Object.keys(messages))('the relay to %s sends the same messages', async (name) => {
    const capture = RELAYS[name] ?? expect.fail('no such relay');
    const sent = await capture(strandline, sending(events.map(restoreEvent), testing));
    expect(sent).toHaveLength(events.length + 1);
    expect(sent).toEqual(messages[name]);
  });

  // Receivers and consumers clear a key when they see a new run.
  test.each(Object.keys(rebuilds))('the relay to %s marks a rebuild in the same way', async (name) => {
    const capture = RELAYS[name] ?? expect.fail('no such relay');
    const sent = await capture(strandline, rebuilding(events.map(restoreEvent), testing));
    expect(sent).toHaveLength(3);
    expect(sent).toEqual(rebuilds[name]);
  });

  test('each key stays in its Kafka partition', () => {
    for (const { key, count, partition } of partitions) expect(partitionOf(key, count), key).toBe(partition);
  });
});
