import assert from 'node:assert/strict';
import { keyStampOf, UNDELIVERABLE_CHECKSUM, type HistorySegment } from '@strandline/core';
import { assertFields, assertOrder } from '../assertions.js';
import { assertAnswers } from './answers.js';
import { CONTENT, entry } from './entries.js';
import { all, HOUR, spanOf, tick, type Each } from './fixtures.js';

export function expiryCases(each: Each): void {
  each(
    'expiry takes the oldest segment past the retention, and moves the start of its span',
    async (owner) => {
      const { store, pipeline, fence } = owner;
      const before = Date.now();
      await owner.append(2, [entry(1)]);
      await owner.append(1, [entry(4)]);
      await owner.write({ spans: [spanOf(3), spanOf(4)] });
      assert.equal(await store.expired(pipeline), null);
      await owner.age();
      const segment = (await owner.expire(() => false, 2)) ?? assert.fail('Nothing has expired.');
      const { position, transaction } = entry(1);
      assertFields(segment, { span: 2, after: 'start', last: position, latest: transaction.commitTime });
      assertOrder(segment.writtenAt, '>=', before);
      // A call is repeated when its answer was lost.
      assert.equal(await store.expire(fence, segment, [], 2), 'stored');
      const moved = spanOf(2, { after: position, through: position, since: '2026-01-01T00:00:00.000501Z' });
      // Of the empty spans, the open one stays, and the newest, so that its id is not reused.
      const spans = [spanOf(1, { through: entry(4).position }), moved, spanOf(4)];
      // Span 3 may wait until the older ones are empty.
      assert.deepEqual(
        (await store.state(pipeline))?.spans.filter(({ id }) => id !== 3),
        spans,
      );
      assert.deepEqual([await owner.read(2), [...(await store.lookUp(pipeline, ['1']))]], [[], []]);
      await assertAnswers(await owner.claim());
    },
  );

  each('entries that are written after a segment was found do not expire with it', async (owner) => {
    await owner.append(1, [entry(1)]);
    await owner.age();
    const segment = (await owner.store.expired(owner.pipeline)) ?? assert.fail('Nothing has expired.');
    await (await owner.claim()).append(1, [entry(2)]);
    await owner.age();
    await owner.store.expire(owner.fence, segment, []);
    assert.deepEqual((await owner.read(1)).at(-1), entry(2));
  });

  // A failover of the store can bring back a segment that had expired.
  each('a segment does not expire before an older one', async (owner) => {
    const { store, pipeline, fence } = owner;
    await owner.append(1, [entry(1)]);
    await owner.append(2, [entry(2)]);
    await owner.age();
    let second: HistorySegment | undefined;
    const skip = (segment: HistorySegment): boolean => Boolean((second = segment));
    await all(store.read(pipeline, { span: 2, content: false, skip }));
    assert.ok(second);
    await store.expire(fence, second, []);
    assert.deepEqual([await owner.read(1), await owner.read(2)], [[entry(1)], [entry(2)]]);
  });

  each('a hold keeps entries and their rows until it is released or lapses', async (owner, backend) => {
    const { store, pipeline, fence } = owner;
    const other = backend.open();
    const needingRows = async (): Promise<string[]> =>
      [...(await store.lookUp(pipeline, ['1', '2', '3', '4']))]
        .flatMap(([id, { needsRow }]) => (needsRow ? id : []))
        .sort();
    await owner.append(1, [entry(1)]);
    const cutoff = await tick();
    const undeliverable = entry(4, { content: CONTENT, checksum: UNDELIVERABLE_CHECKSUM });
    await owner.append(2, [entry(2), entry(3, { content: CONTENT }), undeliverable]);
    assert.deepEqual(await needingRows(), ['1', '2', '4']);
    await owner.age();
    assert.deepEqual(await needingRows(), []);
    const segment = (await store.expired(pipeline)) ?? assert.fail('Nothing has expired.');
    const [first, lapsesAt] = [{ holder: 'h'.repeat(36), cutoff: segment.writtenAt }, Date.now() + HOUR];
    await other.hold(pipeline, { ...first, lapsesAt });
    await other.hold(pipeline, { holder: 'second', cutoff, lapsesAt });
    assert.equal(await store.expire(fence, segment, ['1']), 'stored');
    assert.deepEqual([await owner.expire(), await owner.read(1)], [null, [entry(1)]]);
    assert.deepEqual(await needingRows(), ['1', '2', '4']);
    await other.hold(pipeline, { ...first, lapsesAt: 0 });
    if (store.holders !== undefined) assert.deepEqual(await store.holders(pipeline), ['second']);
    await owner.expireAll();
    assert.deepEqual([owner.log.length, await needingRows()], [3, ['2', '4']]);
    await other.hold(pipeline, { holder: 'second', cutoff, lapsesAt: Date.now() + 1 });
    await owner.expireAll();
    assert.deepEqual(owner.log, []);
  });

  each('an accepted checksum replaces the last one, and lasts as long as its id is known', async (owner) => {
    const { store, fence, pipeline } = owner;
    if (store.accept === undefined) return;
    const accepted = async (): Promise<unknown> =>
      Object.fromEntries((await store.accepted?.(pipeline, ['1', '2', '3'])) ?? []);
    await owner.append(1, [entry(1), entry(2), entry(3)]);
    await store.accept(pipeline, [entry(1), entry(2)]);
    await store.accept(pipeline, [entry(1, { checksum: 2 ** 32 - 1 })]);
    assert.deepEqual(await accepted(), { 1: 2 ** 32 - 1, 2: 2 });
    await owner.expireAll((id) => id !== '2');
    assert.deepEqual(await accepted(), { 1: 2 ** 32 - 1 });
    await store.forget(fence, ['1']);
    assert.deepEqual(await accepted(), {});
  });

  each('a reused id is remembered with the checksum of its latest expired entry', async (owner) => {
    const { store, pipeline } = owner;
    for (const n of [1, 2, 3]) await owner.append(n, [entry(n, { id: 'x' })]);
    await owner.age();
    await owner.expire();
    const checksums = (await owner.expire())?.checksums?.flatMap(({ checksum }) => checksum ?? []);
    assert.deepEqual(checksums?.sort() ?? [1, 2], [1, 2]);
    const found = async (): Promise<unknown> =>
      (await store.lookUp(pipeline, ['x'], { entries: true })).get('x');
    assertFields(await found(), { spans: [3], entries: [{ checksum: 3 }], expiredChecksum: 2 });
    await owner.append(3, [entry(4, { id: 'x' }), entry(5, { id: 'x', key: 'latest' })]);
    await owner.expireAll();
    assertFields(await found(), { pending: false, needsRow: false, spans: [], expiredChecksum: 5 });
    // A store need not keep stamps.
    const stamp = (await store.lookUp(pipeline, ['x'], { entries: true })).get('x')?.expiredStamp;
    if (stamp !== undefined) assert.deepEqual(stamp, keyStampOf(entry(5, { key: 'latest' })));
    assert.deepEqual(await all(store.rememberedChecksums(pipeline)), [
      { id: 'x', checksum: 5, ...(stamp && { stamp }) },
    ]);
  });

  each('remembered ids are listed in a stable order until they are forgotten', async (owner) => {
    const { store, pipeline, fence } = owner;
    await owner.append(
      1,
      Array.from({ length: 900 }, (_, n) => entry(n)),
    );
    const kept = owner.log.map(({ entry: { id } }) => id).filter((id) => !id.endsWith('0'));
    await owner.expireAll((id) => !id.endsWith('0'));
    while ((await store.compact?.(fence)) === true);
    const listed = await store.remembered(pipeline, null, 900);
    assert.deepEqual(listed.toSorted(), kept.sort());
    assert.deepEqual([...new Set(await all(store.settledIds(pipeline)))].sort(), kept);
    // A sweep continues after an id that it has just forgotten.
    for (let from = 0; from < listed.length; from += 300) {
      const page = await store.remembered(pipeline, listed[from - 1] ?? null, 300);
      assert.deepEqual(page, listed.slice(from, from + 300));
      assert.equal(await store.forget(fence, page.slice(1)), 'stored');
    }
    const left = [...(await store.lookUp(pipeline, kept)).keys()];
    assert.deepEqual(new Set(left), new Set([listed[0], listed[300], listed[600]]));
  });

  each(
    'a discard mark names an id and a key, and lasts as long as its entry or remembered id',
    async (owner) => {
      const { store, pipeline, fence } = owner;
      const events = [entry(1), entry(2), entry(3)];
      const marked = (): Promise<unknown> => store.discarded(pipeline, [...events, entry(1, { key: 'b' })]);
      await owner.append(1, events);
      for (const count of [1, 2])
        assert.equal(await store.markDiscarded(fence, events.slice(0, count)), 'stored');
      assert.deepEqual(await marked(), [entry(1), entry(2)]);
      await owner.expireAll((id) => id !== '2');
      assert.deepEqual(await marked(), [entry(1)]);
      await store.forget(fence, ['1']);
      assert.deepEqual(await marked(), []);
    },
  );

  each('events that share an id each keep their discard mark', async (owner) => {
    const { store, pipeline, fence } = owner;
    const events = [entry(1, { key: 'a' }), entry(2, { id: '1', key: 'b' }), entry(3, { id: '1', key: 'c' })];
    for (const [span, event] of events.entries()) {
      await owner.append(span + 1, [event]);
      if (span > 0) await store.markDiscarded(fence, [event]);
    }
    await owner.age();
    await owner.expire(() => false);
    await store.forget(fence, ['1']);
    assert.deepEqual(await store.discarded(pipeline, events), events.slice(1));
    await owner.expireAll(() => false);
    assert.deepEqual(await store.discarded(pipeline, events), []);
  });
}
