import { Executor } from '@strandline/core';
import { expect, test } from 'vitest';
import { ReleaseQueue } from '../../src/dead-letters/release-queue.js';
import { StoredKeys } from '../../src/dead-letters/stored-keys.js';
import { keysOf, position, STEADY } from '../helpers/fixtures.js';

const MAX_KEYS = 16;

/** A key's first letter names its group. */
function queueOf(...names: string[]) {
  const groups = { nameOf: () => '', concurrency: Infinity };
  const options = { start: position(0), concurrency: 1, batch: 1, retry: STEADY, random: () => 0, groups };
  const queue = new ReleaseQueue(new Executor(options).groups);
  const keys = new StoredKeys();
  const push = (key: string): void => {
    const stored = keys.set(key, { is: 'queued', settled: 0 });
    stored.head = { key, id: '', type: null, position: '', group: key.charAt(0), commitTime: '' };
    queue.push(stored);
  };
  const takeAll = () => Array.from({ length: MAX_KEYS }, () => queue.take(MAX_KEYS, false) ?? []).flat();
  for (const name of names) push(name);
  return { queue, push, takeAll };
}

test('groups take turns, and each loads only its share', () => {
  const { queue, takeAll } = queueOf(...keysOf('a', 50), ...keysOf('b', 50));
  const taken = takeAll();
  expect(taken.map(({ key }) => key.charAt(0)).join('')).toBe('ab'.repeat(7));
  // Only b's keys are delivered. Their places are not a's to take.
  for (const stored of taken) if (stored.key.startsWith('b')) queue.ended(stored);
  expect(
    takeAll()
      .map(({ key }) => key.charAt(0))
      .join(''),
  ).toBe('b'.repeat(7));
});

test("a group that is released later starts at once, and does not yield to another group's queue", () => {
  const { queue, push, takeAll } = queueOf(...keysOf('a', 50));
  const ofA = takeAll();
  push('b');
  const ofB = takeAll();
  expect([ofA.length, ofB.map(({ key }) => key)]).toEqual([14, ['b']]);
  expect([...ofA.slice(0, 1), ...ofB].map((stored) => queue.isAwaited(stored))).toEqual([true, false]);
});
