import assert from 'node:assert/strict';
import { assertAnswers, assertList, assertNewest, assertSkip, bare } from './answers.js';
import { draw, entry, oddEntries, seededEntries } from './entries.js';
import { all, HOUR, Owner, tick, type Each } from './fixtures.js';

export interface HistorySuiteOptions {
  /** Entries of the largest history, at least 500. The default is 70,000, which exceeds any 16-bit count. */
  readonly entries?: number;
  /** An integer that selects those entries and the sizes of their writes. The default is 1. */
  readonly seed?: number;
}

export function readingCases(each: Each, { entries: count = 70_000, seed = 1 }: HistorySuiteOptions): void {
  each('entries come back exactly, whether written together or one by one', async (owner) => {
    const entries = oddEntries();
    await owner.append(1, entries);
    for (const one of entries.toReversed()) await owner.append(2, [one]);
    await assertAnswers(owner);
    await assertNewest(
      owner,
      entries.map(({ key }) => key),
    );
    assertList(await owner.read(1, { content: false }), entries.map(bare));
    await owner.expireAll();
    const remembered = await all(owner.store.rememberedChecksums(owner.pipeline));
    assert.deepEqual(
      new Set(remembered.map(({ id, checksum }) => ({ id, checksum }))),
      new Set(entries.map(({ id, checksum }) => ({ id, checksum }))),
    );
  });

  each('after small and large writes, every answer is that of a plain array', async (owner, backend) => {
    const entries = seededEntries(count, seed);
    // A run of 20 small writes follows each large one.
    for (let [from, n] = [0, 1]; from < count; n += 1) {
      const random = draw(`${String(seed)}/${String(n)}`, n % 21 === 0 ? count >> 2 : 4);
      const to = from + random + (n % 21 === 0 ? count >> 4 : 0);
      await owner.append(1, entries.slice(from, (from = Math.min(to, count))));
    }
    await owner.append(2, entries.slice(-200));
    const reader = Object.assign(new Owner(backend.open()), { log: owner.log });
    await assertAnswers(reader);
    await assertNewest(reader, ['busy', 'absent', ...entries.slice(0, 3).map(({ key }) => key)]);
    await assertSkip(reader, 1, count >> 1, 'busy');
    for (const index of [count - (count >> 3), count - 1, count]) await assertSkip(reader, 1, index);
  });

  each('writes that alternate between spans keep each span in order', async (owner) => {
    for (let n = 0; n < 40; n += 1) {
      // Commit times fall in the second span, so a segment's latest one is that of an earlier segment.
      const { transaction } = entry(n % 2 === 0 ? n : 100 - n);
      await owner.append(1 + (n % 2), [
        entry(n, { id: String(n % 25), key: String(n % 3), transaction }, n % 2),
      ]);
      // Under a short retention, a store begins more segments.
      if (n === 20) await owner.age();
    }
    await assertAnswers(await owner.claim());
    for (const span of [1, 2]) for (const index of [0, 15, 20]) await assertSkip(owner, span, index);
    const ofKey = owner.log.flatMap(({ entry: one }) => (one.key === '0' ? one : []));
    assert.deepEqual(new Set(await owner.store.newest(owner.pipeline, '0', 99)), new Set(ofKey));
    await owner.expireAll();
    assert.deepEqual(owner.log, []);
  });

  each('reads beside writes and expiry miss nothing that stays', async (owner, backend) => {
    const { pipeline } = owner;
    const reader = new Owner(backend.open());
    const entries = Array.from({ length: 400 }, (_, n) => entry(n));
    const extend = (n: number): Promise<void> => owner.append(1, entries.slice(10 * n, 10 * n + 10));
    await owner.claim(1);
    for (let n = 0; n < 15; n += 1) await extend(n);
    await reader.store.hold(pipeline, {
      holder: 'replay',
      cutoff: await tick(),
      lapsesAt: Date.now() + HOUR,
    });
    for (let n = 15; n < 20; n += 1) await extend(n);
    const ids = entries.slice(0, 200).map(({ id }) => id);
    const staying = entries.slice(150, 200);
    // Each page of these reads is followed by a change, and the other reads race with it.
    let next = 20;
    const change = async (): Promise<void> => {
      if (next < 40) await extend(next++);
      await owner.expire();
    };
    const paced = async <T>(pages: AsyncIterable<readonly T[]>): Promise<T[]> => {
      const found: T[] = [];
      let changes = 0;
      for await (const page of pages) {
        found.push(...page);
        if ((changes += 1) > 3) continue;
        const [known, newest] = await Promise.all([
          reader.store.lookUp(pipeline, ids),
          reader.store.newest(pipeline, 'a', 400),
          change(),
        ]);
        assert.equal(known.size, ids.length);
        assertList(newest.filter(stays), staying.toReversed());
      }
      return found;
    };
    const stays = ({ checksum }: { readonly checksum: number }): boolean => checksum >= 150 && checksum < 200;
    while (next < 40) {
      const settled = new Set(await paced(reader.store.settledIds(pipeline)));
      assert.deepEqual(
        ids.filter((id) => !settled.has(id)),
        [],
      );
      for (const key of [undefined, 'a']) {
        const found = await paced(reader.store.read(pipeline, { span: 1, key, content: true }));
        // What was appended meanwhile may be included, but without a gap or a repetition.
        const held = found.filter(({ checksum }) => checksum >= 150);
        assertList(held, entries.slice(150, 150 + Math.max(50, held.length)));
      }
    }
  });
}
