import { waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { moduleOf, row, ThreadsShop } from '../shared/threads-shop.js';

interface HandledBatch {
  readonly acrossKeys: boolean;
  readonly attempt: number;
  readonly threadId: number;
  readonly events: readonly { readonly id: string; readonly key: string }[];
}

const KEYS = 12;
const EVENTS = 4 * KEYS;
/** The second event of its key, which leaves three events of that key unhandled. */
const POISON = KEYS + 5;

// Each step of the search for an event that ends its thread starts a new thread.
describe('batches across keys in threads', { timeout: 150_000 }, () => {
  test.each(['report', 'throw', 'exit'])('park only the key whose event fails (%s)', async (what) => {
    await using shop = await ThreadsShop.open();
    const pipeline = await shop.start({
      batch: { across: 'keys' },
      handle: moduleOf('across-keys'),
      retry: { attempts: 1 },
    });
    const rows = Array.from({ length: EVENTS }, (_, n) =>
      row(`k${String(n % KEYS)}`, ...(n === POISON ? [{ what }] : [])),
    );
    const ids = await shop.outbox.insert(rows);
    await waitUntil(
      'the other events are handled',
      () => {
        const { settled, parkedEvents } = pipeline.status();
        return settled === EVENTS && parkedEvents === 3;
      },
      { progress: () => pipeline.status().settled + (pipeline.status().threads?.replaced ?? 0) },
    );

    const batches = shop.log.lines
      .filter(({ message }) => message === 'batch')
      .map(({ fields }) => fields as HandledBatch);
    expect(batches.every(({ acrossKeys, attempt }) => acrossKeys && attempt === 1)).toBe(true);
    expect(batches.some(({ events }) => new Set(events.map(({ key }) => key)).size > 1)).toBe(true);
    for (let key = 0; key < KEYS; key += 1) {
      const handled = batches.flatMap(({ events, threadId }) =>
        events.filter((event) => event.key === `k${String(key)}`).map(({ id }) => ({ id, threadId })),
      );
      const expected = ids.filter((_, n) => n % KEYS === key && (key !== POISON % KEYS || n < POISON));
      expect([...new Set(handled.map(({ id }) => id))]).toEqual(expected);
      if (what !== 'exit') expect(new Set(handled.map(({ threadId }) => threadId)).size).toBe(1);
    }
  });
});
