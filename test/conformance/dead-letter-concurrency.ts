import { describe, expect } from 'vitest';
import {
  closing,
  event,
  failure,
  headOf,
  letter,
  lettersOf,
  parked,
  PIPELINE,
  ROOMY,
  waiting,
  type Each,
} from './dead-letter-fixtures.js';

const PAST = '2026-01-01T00:00:00.000Z';
const FUTURE = '2999-01-01T00:00:00.000Z';

export function describeConcurrency(each: Each): void {
  describe('concurrent writes', () => {
    each('reach the limits one by one', async (claimed) => {
      const { store, desk, fence } = claimed;
      const limits = { perKey: 2, inAll: 6 };
      await parked(claimed, 'a', 1, 2);
      const results = await Promise.all([
        store.park(fence, 'a', lettersOf('a', 3, 3), 'behind', limits),
        store.park(fence, 'b', lettersOf('b', 4, 5), 'behind', limits),
        store.park(fence, 'b', lettersOf('b', 6, 6), 'behind', limits),
        store.skip(fence, letter(event('a', 3), 'failed'), limits),
        store.park(fence, 'c', lettersOf('c', 7, 8), 'behind', limits),
        store.park(fence, 'd', lettersOf('d', 9, 9), 'behind', limits),
        store.skip(fence, letter(event('e', 10), 'failed'), limits),
        store.park(fence, 'b', lettersOf('b', 4, 5), 'behind', limits),
      ]);
      expect(results).toEqual(['full', 'stored', 'full', 'stored', 'full', 'stored', 'full', 'stored']);
      expect(await desk.counts(PIPELINE)).toEqual({ keys: 3, waiting: 5, skipped: 1 });
      expect(await store.released(fence, 10)).toEqual([]);
    });

    each('for one key keep their order, and store an event once', async (claimed) => {
      const { store, desk, fence } = claimed;
      await Promise.all([
        store.park(fence, 'a', [letter(event('a', 3), 'overflow')], 'behind', ROOMY),
        store.park(fence, 'a', lettersOf('a', 2, 3), 'front', ROOMY, FUTURE),
        store.park(fence, 'a', lettersOf('a', 1, 1), 'front', ROOMY, PAST),
        store.park(fence, 'a', [letter(event('a', 4))], 'behind', ROOMY),
        store.skip(fence, letter(event('a', 4), 'failed'), ROOMY),
      ]);
      expect(await waiting(claimed, 'a')).toEqual(['1', '2', '3', '4']);
      expect(await store.released(fence, 10)).toEqual(['a']);
      expect(await desk.counts(PIPELINE)).toEqual({ keys: 1, waiting: 4, skipped: 0 });
    });

    each('of different kinds for one key apply in call order', async (claimed) => {
      const { store, desk, fence } = claimed;
      await parked(claimed, 'a', 1, 1);
      const head = await headOf(claimed, 'a');
      const results = await Promise.all([
        store.unpark(fence, 'b'),
        store.park(fence, 'b', lettersOf('b', 2, 2), 'behind', ROOMY),
        store.unpark(fence, 'b'),
        store.failed(fence, head, failure('first', 4), FUTURE),
        store.failed(fence, head, failure('second', 5), FUTURE),
        store.park(fence, 'a', lettersOf('a', 3, 3), 'behind', ROOMY, PAST),
        store.skipFailed?.(fence, head, failure('third', 6)),
        store.failed(fence, head, failure('too late', 7), null),
      ]);
      expect(results).toEqual([true, 'stored', false, ...Array.from({ length: 5 }, () => 'stored')]);
      expect(await store.released(fence, 10)).toEqual(['a']);
      expect(await desk.show(PIPELINE, head.id)).toMatchObject({
        state: 'skipped',
        failure: failure('third', 6),
      });
      expect(await desk.counts(PIPELINE)).toEqual({ keys: 2, waiting: 2, skipped: 1 });
    });

    each('of a former owner are fenced, beside those of its successor', async ({ store, desk, fence }) => {
      const next = { ...fence, epoch: 2 };
      await store.claim(next, 'w0');
      const results = [fence, next, fence, next].map((writer, n) =>
        store.park(writer, `k${String(n)}`, lettersOf(`k${String(n)}`, n, n), 'behind', ROOMY),
      );
      expect(await Promise.all(results)).toEqual(['fenced', 'stored', 'fenced', 'stored']);
      expect(await desk.counts(PIPELINE)).toEqual({ keys: 2, waiting: 2, skipped: 0 });
    });

    each('for more keys than a transaction holds keep the values of each', async (claimed) => {
      const { backend, store, desk, fence } = claimed;
      const keys = Array.from({ length: 1_050 }, (_, n) => `k${String(n)}`);
      await Promise.all(keys.map((key, n) => parked(claimed, key, 2 * n, 2 * n + 1)));
      const heads = await Promise.all(keys.map((key) => headOf(claimed, key)));
      const failureOf = (n: number): ReturnType<typeof failure> =>
        failure(`it's ? \\ 🦀\0 ${String(n)}`, n + 4);
      await Promise.all(
        heads.map(async (head, n) =>
          n % 3 === 0
            ? store.skipFailed?.(fence, head, failureOf(n))
            : store.failed(fence, head, failureOf(n), n % 3 === 1 ? PAST : null),
        ),
      );
      const pages = await Promise.all(keys.map((key) => store.read(fence, key, 2)));
      expect(pages.map((page) => page.map((found) => found.failure))).toEqual(
        keys.map((_, n) => (n % 3 === 0 ? [null] : [failureOf(n), null])),
      );
      const due = keys.filter((_, n) => n % 3 === 1);
      expect((await store.released(fence, 2_000)).toSorted()).toEqual(due.toSorted());
      expect(await desk.counts(PIPELINE)).toEqual({ keys: 1_050, waiting: 1_750, skipped: 350 });

      expect(await store.handled(fence, pages.flat().slice(1))).toBe('stored');
      await using successor = closing(backend.open());
      expect(await successor.claim({ ...fence, epoch: 2 }, 'w0')).toMatchObject({
        keys: [{ key: 'k0', letters: 1, position: 'p1' }],
      });
    });
  });
}
