import type { HistoryEntry } from '@strandline/core';
import { Random, testSeed } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { EntryQueue } from '../../src/history/entry-queue.js';

const PIECES = ['', ':', '\n', '17', 'a', 'é', 'ÿ', 'Ā', '😀', '\ud83d', '\0', 'x'.repeat(9_000)];

function anyEntry(random: Random): HistoryEntry {
  const text = (): string => Array.from({ length: random.between(0, 3) }, () => random.pick(PIECES)).join('');
  const content = {
    type: null,
    payloadText: text(),
    payloadFormat: 'text',
    headersText: null,
    columns: {},
    bytes: random.between(1, 100),
  } as const;
  return {
    id: text(),
    key: text(),
    position: text(),
    table: text(),
    transaction: { id: text(), ordinal: random.between(1, 2 ** 31), commitTime: text() },
    checksum: random.between(0, 2 ** 32 - 1),
    content: random.pick([null, content]),
    ...random.pick([{}, { filtered: true } as const]),
  };
}

test('a range has the entries that were pushed, while the queue grows and moves', () => {
  const random = new Random(testSeed);
  const queue = new EntryQueue();
  const pushed: HistoryEntry[] = [];
  for (let round = 0; round < 20; round += 1) {
    // Taken before the pushes, as the recorder's is before a write.
    const range = queue.range(queue.first, queue.end);
    const expected = pushed.slice(queue.first);
    for (let count = random.between(0, 150); count > 0; count -= 1) {
      const entry = anyEntry(random);
      const outcome = {
        handledAt: random.pick([0, random.between(1, 2 ** 31)]),
        ignored: random.chance(0.5),
      };
      pushed.push({ ...entry, ...outcome });
      queue.push(entry);
      queue.setOutcome(queue.end - 1, outcome.handledAt * 1_000, outcome.ignored);
    }
    const [from, to] = [random.between(0, 40), random.between(0, 200)];
    const ids = new Set(['', 'a', '😀']);

    expect([...range]).toEqual(expected);
    expect([...range.slice(from, to)]).toEqual(expected.slice(from, to));
    expect([range.at(-1), range.at(to)]).toEqual([expected.at(-1), expected.at(to)]);
    expect(range.idsAmong?.(ids)).toEqual(expected.map(({ id }) => id).filter((id) => ids.has(id)));

    const first = random.between(queue.first, queue.end);
    const bytes = pushed
      .slice(queue.first, first)
      .reduce((sum, { content }) => sum + (content?.bytes ?? 0), 0);
    expect(queue.dropContentBefore(first)).toBe(bytes);
    queue.first = first;
  }
});

test('an entry that has left the queue is not read from reused memory', () => {
  const queue = new EntryQueue();
  queue.push(anyEntry(new Random(testSeed)));
  const range = queue.range(0, 1);
  queue.first = 1;

  expect(() => range.at(0)).toThrow('after it had left the queue');
});
