import type { CrashRecord, DeadLetterStore } from '@strandline/core';
import assert from 'node:assert/strict';
import { assertFields } from '../assertions.js';
import { closing } from '../case.js';
import {
  event,
  failure,
  headOf,
  letter,
  lettersOf,
  parked,
  PIPELINE,
  NO_LIMITS,
  waiting,
  type Each,
} from './fixtures.js';

const next = { pipeline: PIPELINE, epoch: 2 };

function record(inARow: number, suspect: string | null = null): CrashRecord {
  return { unclean: inARow > 0, inARow, suspect };
}

/** Claims the store as an owner that has not called a handler yet. */
async function start(store: DeadLetterStore, epoch: number, watermark = 'w0'): Promise<unknown> {
  const result = await store.claim({ pipeline: PIPELINE, epoch }, watermark);
  return result === 'fenced' ? result : result.crashes;
}

export function claimCases(each: Each): void {
  each('the first claim reports no keys and no crashes', async ({ backend }) => {
    await using other = closing(backend.open());
    assert.deepEqual(await other.claim({ pipeline: 'another', epoch: 7 }, 'w'), {
      keys: [],
      crashes: { unclean: false, inARow: 0, suspect: null },
    });
  });

  each('claim reports the keys with waiting dead letters, and their first positions', async (claimed) => {
    const { backend, client } = claimed;
    await parked(claimed, 'a', 1, 3);
    await parked(claimed, 'b', 4, 4);
    await parked(claimed, 'gone', 5, 5);
    await client.retry(PIPELINE, { key: 'b' });
    await client.discard(PIPELINE, 'gone');
    await using successor = closing(backend.open());
    const result = await successor.claim(next, 'w0');
    const keys = result === 'fenced' ? [] : result.keys.toSorted((a, b) => (a.key < b.key ? -1 : 1));
    assert.deepEqual(keys, [
      { key: 'a', state: 'parked', letters: 3, position: 'p1' },
      { key: 'b', state: 'released', letters: 1, position: 'p4' },
    ]);
    assert.deepEqual(await successor.released(next, 10), ['b']);
  });

  each('claim with an older epoch is fenced', async ({ backend, store, fence }) => {
    await using successor = closing(backend.open());
    await successor.claim(next, 'w0');
    assert.equal(await store.claim(fence, 'w0'), 'fenced');
  });

  each('pipelines with similar names are distinct', async (claimed) => {
    const { backend, store, client } = claimed;
    await parked(claimed, 'k', 1, 2);
    const others = ['Shop', 'shop ', `shop\0`, 'störung-🦀', 'x'.repeat(5_000)];
    for (const pipeline of others) {
      const fence = { pipeline, epoch: 9 };
      await using other = closing(backend.open());
      assertFields(await other.claim(fence, 'w'), { keys: [] });
      assert.deepEqual(await other.read(fence, 'k', 10), []);
      assert.equal(await other.park(fence, 'k', lettersOf('k', 1, 1), 'behind', NO_LIMITS), 'stored');
      assert.deepEqual(await client.counts(pipeline), { keys: 1, waiting: 1, skipped: 0 });
    }
    assert.deepEqual(await waiting(claimed, 'k'), ['1', '2']);
    assert.equal(await store.prune({ pipeline: PIPELINE, epoch: 1 }, () => true, 10), 0);
  });

  each('a dead letter that an earlier owner handled waits again when it is redelivered', async (claimed) => {
    const { backend, store, client, fence } = claimed;
    await parked(claimed, 'a', 1, 4);
    assert.equal(await store.handled(fence, (await store.read(fence, 'a', 10)).slice(0, 2)), 'stored');
    await client.skipHead(PIPELINE, 'a');
    // The owner that handled them does not make them wait again.
    await store.park(fence, 'a', lettersOf('a', 1, 3), 'behind', NO_LIMITS);
    assert.deepEqual(await waiting(claimed, 'a'), ['4']);
    await using successor = closing(backend.open());
    await successor.claim(next, 'w0');
    const limits = { perKey: 4, inAll: 5 };
    assert.equal(await successor.park(next, 'a', lettersOf('a', 1, 2), 'front', limits), 'stored');
    assert.equal(await successor.park(next, 'a', lettersOf('a', 3, 5), 'behind', limits), 'stored');
    assert.deepEqual(await waiting({ ...claimed, store: successor, fence: next }, 'a'), ['1', '2', '4', '5']);
    assert.deepEqual(await client.counts(PIPELINE), { keys: 1, waiting: 4, skipped: 1 });
    assert.equal(await successor.park(next, 'a', lettersOf('a', 6, 6), 'behind', limits), 'full');
  });

  each(
    'a dead letter that an earlier owner handled can be skipped when it is redelivered',
    async (claimed) => {
      const { backend, store, client, fence } = claimed;
      await parked(claimed, 'a', 1, 1);
      await store.handled(fence, [await headOf(claimed, 'a')]);
      await using successor = closing(backend.open());
      await successor.claim(next, 'w0');
      assert.equal(await successor.skip(next, letter(event('a', 1), 'failed'), NO_LIMITS), 'stored');
      assert.deepEqual(await client.counts(PIPELINE), { keys: 0, waiting: 0, skipped: 1 });
    },
  );

  each('a former owner can neither write nor read', async (claimed) => {
    const { backend, store, client, fence } = claimed;
    await parked(claimed, 'k', 1, 2);
    const head = await headOf(claimed, 'k');
    await client.retry(PIPELINE, { key: 'k' });
    await using successor = closing(backend.open());
    await successor.claim(next, 'w0');
    await successor.suspect(next, null);
    assert.equal(await store.park(fence, 'k', lettersOf('k', 3, 3), 'behind', NO_LIMITS), 'fenced');
    assert.equal(await store.skip(fence, letter(event('s', 4), 'failed'), NO_LIMITS), 'fenced');
    assert.equal(await store.handled(fence, [head]), 'fenced');
    assert.equal(await store.failed(fence, head, failure('again', 6), null), 'fenced');
    assert.equal(await store.unpark(fence, 'k'), 'fenced');
    assert.equal(await store.suspect(fence, 'x'), 'fenced');
    assert.equal(await store.prune(fence, () => true, 10), 0);
    assert.deepEqual(await store.read(fence, 'k', 10), []);
    assert.deepEqual(await store.released(fence, 10), []);
    await store.release(fence);
    const own = { ...claimed, store: successor, fence: next };
    assert.deepEqual(await waiting(own, 'k'), ['1', '2']);
    assert.deepEqual((await headOf(own, 'k')).failure, failure('no stock'));
    assert.deepEqual(await successor.released(next, 10), ['k']);
    assert.deepEqual(await client.counts(PIPELINE), { keys: 1, waiting: 2, skipped: 0 });
    assertFields(await successor.claim({ ...next, epoch: 3 }, 'w0'), {
      crashes: { unclean: true },
    });
  });

  each('the crash record counts consecutive crashes at one watermark', async ({ store, fence }) => {
    const claim = async (epoch: number, watermark: string): Promise<unknown> => {
      const crashes = await start(store, epoch, watermark);
      await store.suspect({ ...fence, epoch }, null);
      return crashes;
    };
    await store.suspect(fence, null);
    assert.deepEqual(await claim(2, 'w0'), record(1));
    assert.deepEqual(await claim(3, 'w0'), record(2));
    assert.deepEqual(await claim(3, 'w0'), record(2)); // A repeated call has the same result.
    assert.deepEqual(await claim(4, 'w1'), record(1));
    assert.deepEqual(await claim(5, 'w1'), record(2));
    await store.release({ pipeline: PIPELINE, epoch: 5 });
    await store.release({ pipeline: PIPELINE, epoch: 5 });
    assert.deepEqual(await claim(6, 'w1'), record(0));
    assert.deepEqual(await claim(7, 'w1'), record(1));
  });

  each(
    'the crash record counts crashes at one released dead letter while the watermark moves',
    async (claimed) => {
      const { store, client } = claimed;
      let { fence } = claimed;
      const restart = async (): Promise<unknown> => {
        fence = { ...fence, epoch: fence.epoch + 1 };
        const result = await store.claim(fence, `w${String(fence.epoch)}`);
        await store.suspect(fence, null);
        return result === 'fenced' ? result : result.crashes.inARow;
      };
      await store.suspect(fence, null);
      await parked(claimed, 'stays parked', 1, 1);
      await parked(claimed, 'a', 2, 3);
      await parked(claimed, 'b', 4, 5);
      assert.deepEqual([await restart(), await restart()], [1, 1]);

      await client.retry(PIPELINE, { key: 'a' });
      await client.retry(PIPELINE, { key: 'b' });
      assert.deepEqual([await restart(), await restart()], [1, 2]);
      // The progress of other keys does not hide it.
      await store.handled(fence, await store.read(fence, 'b', 1));
      assert.equal(await restart(), 3);
      await store.handled(fence, await store.read(fence, 'a', 1));
      assert.deepEqual([await restart(), await restart()], [1, 2]);
      await store.release(fence);
      assert.deepEqual([await restart(), await restart()], [0, 1]);
    },
  );

  each('the crash record names the event that was running alone', async ({ store, fence }) => {
    const claim = async (epoch: number): Promise<unknown> => {
      const result = await store.claim({ pipeline: PIPELINE, epoch }, 'w0');
      return result === 'fenced' ? result : result.crashes.suspect;
    };
    const fingerprint = 'störung\0 \ud83e [1]';
    assert.equal(await store.suspect(fence, 'other'), 'stored');
    assert.equal(await store.suspect(fence, fingerprint), 'stored');
    assert.equal(await claim(2), fingerprint);
    assert.equal(await store.suspect({ ...fence, epoch: 2 }, 'later'), 'stored');
    assert.equal(await store.suspect({ ...fence, epoch: 2 }, null), 'stored');
    assert.equal(await claim(2), fingerprint); // A repeated call has the same result.
    assert.equal(await claim(3), null);
    assert.equal(await store.suspect({ ...fence, epoch: 3 }, fingerprint), 'stored');
    await store.release({ ...fence, epoch: 3 });
    assert.equal(await claim(4), null);
  });
}
