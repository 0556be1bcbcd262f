import { Readable } from 'node:stream';
import type { DeadLetter, DeadLetterStore, OutboxEvent } from '@strandline/core';
import { repairOf, UNKNOWN_KEY } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { event, position } from '../../../delivery/test/helpers/fixtures.js';
import { ParkedKeys } from '../../src/verify/parked-keys.js';
import { commits, PLAN, starts } from '../coverage/story.js';
import { contextAfter } from './context.js';

const letterOf = (id: number, reason: DeadLetter['reason'], changes: Partial<OutboxEvent> = {}): unknown => ({
  id: `letter ${String(id)}`,
  place: id,
  state: 'waiting',
  reason,
  event: { ...event('a', id), ...changes },
});

// A repair plans the rows 1 to 3 of one key. A row that is a dead letter counts as settled, and the key as parked from there.
test.each<[string, number[], unknown[], boolean?]>([
  ['is of row 2', [2], [letterOf(2, 'failed')]],
  ['had another payload', [], [letterOf(2, 'failed', { payloadText: '1' })]],
  ['had another payload, and the row is accepted', [2], [letterOf(2, 'failed', { payloadText: '1' })], true],
  ['was corrected since', [2], [letterOf(2, 'undeliverable', { payloadText: '{' })]],
  ['was undeliverable, and of another type', [], [letterOf(2, 'undeliverable', { type: 'paid' })]],
  [
    'has no key, and row 3 is parked',
    [3],
    [letterOf(2, 'undeliverable', { key: UNKNOWN_KEY }), letterOf(3, 'failed')],
  ],
])(
  'if a dead letter with the id 2 %s, a repair only records the rows %j',
  async (_, stored, letters, isAccepted = false) => {
    const context = await contextAfter([starts, commits('aaa')]);
    const moved: unknown[] = [];
    const pages = [letters];
    const list = (): Promise<unknown> => Promise.resolve(pages.shift() ?? []);
    const deadLetters = {
      desk: () => ({ list, close: () => Promise.resolve() }),
      reposition: (_name: string, _ids: unknown, to: string) =>
        Promise.resolve(moved.push(repairOf(to)?.row)),
    } as unknown as DeadLetterStore;
    const rows = ['1', '2', '3'].map((id) => ({ id, key: 'a', type: null, undeliverable: null }));
    const plan = { plan: PLAN, row: 0, log: position(3) };

    const parked = await ParkedKeys.read(
      { ...context, deadLetters },
      plan.log,
      Readable.from([rows]),
      () => !isAccepted,
    );
    await parked.add(rows);
    await parked.place(plan, () => context.outbox.scan('insertion'));
    expect(parked.settled(plan).map(({ first }) => repairOf(first)?.row)).toEqual(stored);
    expect(moved).toEqual(stored);
  },
);
