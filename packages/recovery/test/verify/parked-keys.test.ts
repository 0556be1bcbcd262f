import { Readable } from 'node:stream';
import type { DeadLetter, DeadLetterStore, OutboxEvent } from '@strandline/core';
import { repairOf, UNKNOWN_KEY } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { event, position } from '../../../delivery/test/helpers/fixtures.js';
import { ParkedKeys } from '../../src/verify/parked-keys.js';
import { commits, PLAN, starts } from '../coverage/story.js';
import { contextAfter } from './context.js';

// A repair plans the rows 1 to 3 of one key, and a dead letter has the id 2.
test.each<[string, boolean, DeadLetter['reason'], Partial<OutboxEvent>]>([
  ['is of row 2', true, 'failed', {}],
  ['had another payload', false, 'failed', { payloadText: '1' }],
  ['was corrected since', true, 'undeliverable', { payloadText: '{' }],
  ['was undeliverable, and of another type', false, 'undeliverable', { type: 'paid' }],
  ['has no key', false, 'undeliverable', { key: UNKNOWN_KEY }],
])('a dead letter that %s takes the place of that row: %s', async (_, takesPlace, reason, changes) => {
  const context = await contextAfter([starts, commits('aaa')]);
  const letter = {
    id: 'letter',
    place: 1,
    state: 'waiting',
    reason,
    event: { ...event('a', 2), ...changes },
  };
  const moved: unknown[] = [];
  const pages = [[letter]];
  const list = (): Promise<unknown> => Promise.resolve(pages.shift() ?? []);
  const deadLetters = {
    desk: () => ({ list, close: () => Promise.resolve() }),
    reposition: (_name: string, _ids: unknown, to: string) => Promise.resolve(moved.push(repairOf(to)?.row)),
  } as unknown as DeadLetterStore;
  const rows = ['1', '2', '3'].map((id) => ({ id, key: 'a', type: null, undeliverable: null }));
  const plan = { plan: PLAN, row: 0, log: position(3) };

  const parked = await ParkedKeys.read({ ...context, deadLetters }, plan.log, Readable.from([rows]));
  await parked.add(rows);
  await parked.place(plan, () => context.outbox.scan('insertion'));
  expect(parked.settled(plan).map(({ first }) => repairOf(first)?.row)).toEqual(takesPlace ? [2] : []);
  expect(moved).toEqual(takesPlace ? [2] : []);
});
