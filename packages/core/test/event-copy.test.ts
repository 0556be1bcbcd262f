import { expect, test, vi } from 'vitest';
import { copyEvent, originalOf } from '../src/events/event-copy.js';
import { recordOf, restoreEvent } from '../src/events/event-record.js';
import type { OutboxEvent } from '../src/events/event.js';
import { LazyEvent } from '../src/events/lazy-event.js';
import { event as plainEvent } from './fixtures.js';

const ROW = {
  ...plainEvent('k', 1),
  payload: { items: [1, 2] },
  payloadText: '{"items":[1,2]}',
  headers: { tags: ['a'] },
  headersText: '{"tags":["a"]}',
  columns: { tenant: 't' },
};

class LogEvent extends LazyEvent {
  readonly key = ROW.key;

  get position(): string {
    return ROW.position;
  }

  get transaction(): OutboxEvent['transaction'] {
    return { ...ROW.transaction };
  }
}

const fromLog = (): OutboxEvent => new LogEvent({ ...ROW, isValidJson: true }, ROW.table, 'json');
const whole = (event: OutboxEvent): object => ({
  ...recordOf(event),
  payload: event.payload,
  headers: event.headers,
});

test.each<[string, () => OutboxEvent]>([
  ['a log', fromLog],
  ['a store', () => restoreEvent(structuredClone(ROW))],
  ['a custom source', () => structuredClone(ROW)],
])('the copy of an event from %s equals it, and shares nothing that can be changed', (_, make) => {
  const event = make();
  const copy = copyEvent(event) as typeof ROW;
  expect(Object.keys(copy).toSorted()).toEqual(Object.keys(event).toSorted());
  expect(whole(copy)).toEqual(ROW);
  copy.payload.items.shift();
  copy.headers.tags.push('b');
  copy.columns.tenant = 'other';
  Object.assign(copy.transaction, { id: 'other' });
  Object.assign(copy, { id: 'other', key: 'other', type: 'other', payloadText: '{}', bytes: 0 });
  expect([whole(copyEvent(event)), whole(event)]).toEqual([ROW, ROW]);
  expect(originalOf(copyEvent(copy))).toBe(event);
});

test('a copy parses only what is read, once, and stays validated', () => {
  using parse = vi.spyOn(JSON, 'parse');
  const copy = copyEvent(copyEvent(fromLog()));
  expect(parse).not.toHaveBeenCalled();
  expect(copy.payload).toBe(copy.payload);
  expect(parse).toHaveBeenCalledTimes(1);
  expect(LazyEvent.hasValidJson(copy)).toBe(true);
});

test('a copy keeps what a wrapping handler has added', () => {
  const given = Object.assign(copyEvent(fromLog()), { tenant: 7 });
  const added = { at: new Date(0), bytes: Buffer.from('a'), cycle: given.payload };
  Object.assign(given.payload as object, added);
  const copy = copyEvent(given);
  expect(copy).toMatchObject({ tenant: 7 });
  expect(copy.payload).toStrictEqual(given.payload);
  (copy.payload as typeof added).bytes.fill(0);
  expect(added.bytes.toString()).toBe('a');
});
