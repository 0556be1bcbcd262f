import { Readable } from 'node:stream';
import {
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type DiscardedEvent,
  type HistoryStore,
  type OutboxEvent,
  type RecordedId,
} from '@strandline/core';
import {
  checksumOf,
  discardMarksOf,
  repairPosition,
  UNKNOWN_KEY,
  type PipelineConfig,
} from '@strandline/delivery';
import { describe, expect, test } from 'vitest';
import { entryOf } from '../../src/history/entries.js';
import { DiscardedEvents } from '../../src/replay/handover/discarded-events.js';
import { unclearDiscards } from '../../src/replay/reading/unclear-discards.js';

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

function storeWith(marks: readonly DiscardedEvent[], recorded: Partial<RecordedId>): HistoryStore {
  return {
    discarded: (_: string, asked: DiscardedEvent[]) =>
      Promise.resolve(
        asked.filter(({ id, key }) => marks.some((mark) => mark.id === id && mark.key === key)),
      ),
    accepted: () => Promise.resolve(new Map()),
    lookUp: () => Promise.resolve(new Map([['7', recorded]])),
  } as unknown as HistoryStore;
}

function historyWith(marks: readonly DiscardedEvent[], expiredChecksum: number | null): DiscardedEvents {
  return discardedIn(storeWith(marks, { entries: [], expiredChecksum }));
}

function discardedIn(store: HistoryStore): DiscardedEvents {
  return new DiscardedEvents({
    name: 'shop',
    source: { given: {} },
    history: { store },
  } as unknown as PipelineConfig);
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

describe('with a mark of 0.4.0', () => {
  const [first, second] = [event('5', 1), event('8', 9, 2)];
  const twin = { ...first, position: '8', transaction: { ...first.transaction, id: '2' } };
  const keyless = { ...first, key: UNKNOWN_KEY };
  interface Story {
    readonly recorded?: OutboxEvent[];
    readonly expired?: OutboxEvent;
    /** Events without entries: those of the table, and those that the pipeline has yet to read. */
    readonly older?: OutboxEvent[];
    readonly unread?: OutboxEvent[];
    readonly marks?: DiscardedEvent[];
  }

  test.each<[string, 'refuses' | 'accepts', Story, delivered: string[]]>([
    ['one event', 'accepts', { recorded: [first] }, []],
    ['one expired event', 'accepts', { expired: first, older: [event(TABLE, 9)] }, []],
    ['an event from before the history', 'accepts', { older: [first] }, []],
    ['a copy from a snapshot', 'accepts', { recorded: [first, event(TABLE, 9)] }, []],
    ['a copy from another server', 'accepts', { recorded: [first, event('8', 1)] }, []],
    ['a copy that is still unread', 'accepts', { recorded: [first], unread: [event('8', 1)] }, []],
    ['a second event', 'refuses', { recorded: [first, second] }, ['8']],
    ['an equal second event', 'refuses', { recorded: [first, event('8', 9)] }, ['8']],
    ['an equal event in the same second', 'refuses', { recorded: [first, twin] }, ['8']],
    ['a second row in a repair', 'refuses', { recorded: [first, event(REPAIR, 9, 2)] }, [REPAIR]],
    ['a second event after an expired one', 'refuses', { expired: first, recorded: [second] }, ['8']],
    ['an unread second event', 'accepts', { recorded: [first], unread: [second] }, ['8']],
    ['an unread event after an expired one', 'accepts', { expired: first, unread: [second] }, ['8']],
    ['an earlier event of another key', 'accepts', { recorded: [{ ...first, key: 'b' }, second] }, ['5']],
    ['a successor that has a key', 'accepts', { recorded: [keyless, second], marks: [keyless] }, ['8']],
    [
      'traits beside it',
      'accepts',
      { recorded: [first, second], marks: discardMarksOf(second, { ...FAILED, event: second }) },
      ['5'],
    ],
  ])('and %s, a rebuild %s the key', async (_, verdict, story, delivered) => {
    const { recorded = [], expired, older = [], unread = [], marks = [first] } = story;
    const entries = recorded.map((one) => ({ ...entryOf(one, false), span: 1 }));
    const store = storeWith(marks, { entries, expiredChecksum: expired ? checksumOf(expired) : null });
    const unclear = await unclearDiscards(store, 'shop', Readable.from([recorded]));
    expect(unclear).toHaveLength(verdict === 'refuses' ? 1 : 0);
    const kept = await discardedIn(store).without([...older, ...recorded, ...unread], new Set(unread));
    expect(kept.map(({ position }) => position)).toEqual(delivered);
  });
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
