import {
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type DiscardedEvent,
  type OutboxEvent,
} from '@strandline/core';
import { checksumOf, discardMarksOf, repairPosition, type PipelineConfig } from '@strandline/delivery';
import { describe, expect, test } from 'vitest';
import { DiscardedEvents } from '../../src/replay/discarded-events.js';

const TABLE = 'snapshot:["outbox","7"]';
const REPAIR = repairPosition({ plan: '0123456789abcdef', row: 1, log: '9' });

const event = (position: string, second: number, n = 1): OutboxEvent =>
  ({
    id: '7',
    key: 'a',
    type: 'paid',
    payloadText: `{"n":${String(n)}}`,
    position,
    transaction: { id: '1', ordinal: 1, commitTime: new Date(second * 1_000).toISOString() },
  }) as OutboxEvent;
const FAILED = { event: event('5', 1), reason: 'failed' } as unknown as DeadLetter;
const UNDELIVERABLE: DeadLetter = { ...FAILED, reason: 'undeliverable' };

function historyWith(marks: readonly DiscardedEvent[], expiredChecksum: number | null): DiscardedEvents {
  const store = {
    discarded: (_: string, asked: DiscardedEvent[]) =>
      Promise.resolve(
        asked.filter(({ id, key }) => marks.some((mark) => mark.id === id && mark.key === key)),
      ),
    lookUp: () => Promise.resolve(new Map([['7', { entries: [], expiredChecksum }]])),
  };
  return new DiscardedEvents({ name: 'shop', history: { store } } as unknown as PipelineConfig);
}

describe.each(['a mark', 'a dead letter'])('when only %s is left of a discarded event, a rebuild', (left) => {
  test.each<['leaves out' | 'delivers', string, DeadLetter, OutboxEvent, number?]>([
    ['leaves out', 'that event', FAILED, event('5', 1)],
    ['leaves out', 'that event at its position on another server', FAILED, event('8', 1)],
    ['leaves out', 'its row in the table', FAILED, event(TABLE, 9)],
    ['leaves out', 'its row in a repair', FAILED, event(REPAIR, 9)],
    ['leaves out', 'its corrected row', UNDELIVERABLE, event(TABLE, 9, 2), UNDELIVERABLE_CHECKSUM],
    ['delivers', 'a new event with its id and key', FAILED, event('5', 9, 2)],
    ['delivers', 'a new event that has its content too', FAILED, event('8', 9)],
    ['delivers', 'a new row in the table', FAILED, event(TABLE, 9, 2)],
    ['delivers', 'a new row in a repair', FAILED, event(REPAIR, 9, 2)],
    [
      'delivers',
      'a repaired row with the id of an undeliverable one',
      UNDELIVERABLE,
      event(REPAIR, 9, 2),
      UNDELIVERABLE_CHECKSUM,
    ],
    [
      'delivers',
      'such a row once it has expired too',
      UNDELIVERABLE,
      event(TABLE, 9, 2),
      checksumOf(event(TABLE, 9, 2)),
    ],
  ])('%s %s', async (verdict, _, letter, read, expired = checksumOf(letter.event)) => {
    const discarded = historyWith(left === 'a mark' ? discardMarksOf(letter.event, letter) : [], expired);
    if (left === 'a dead letter') discarded.add(letter);
    expect(await discarded.without([read])).toEqual(verdict === 'delivers' ? [read] : []);
  });
});

test('a mark of 0.4.0 still leaves its event out', async () => {
  expect(await historyWith([{ id: '7', key: 'a' }], null).without([event('5', 1)])).toEqual([]);
});

describe('a discarded row that was updated before it was read from the table', () => {
  test.each<[string, string, OutboxEvent[], string[]]>([
    ['stands for its insert before a snapshot', TABLE, [event('1', 2), event('2', 6)], ['2']],
    ['stands for one insert in the second of the snapshot', TABLE, [event('1', 5), event('2', 5)], ['2']],
    ['stands for no later insert', TABLE, [event('2', 6)], ['2']],
    ['stands for no insert before a repair, which may have been delivered', REPAIR, [event('1', 2)], ['1']],
  ])('%s', async (_, position, read, delivered) => {
    const discarded = historyWith([], null);
    discarded.add({ ...FAILED, event: event(position, 5.5, 2) });
    expect((await discarded.without(read)).map((one) => one.position)).toEqual(delivered);
  });
});
