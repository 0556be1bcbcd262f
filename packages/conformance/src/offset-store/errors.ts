import assert from 'node:assert/strict';
import { StrandlineError, type Bookmark } from '@strandline/core';
import { assertExplained } from '../assertions.js';
import { next, seed, type Each } from './fixtures.js';

const bookmark: Bookmark = {
  name: 'a',
  position: '0/1000:0',
  identity: {},
  committedAt: null,
  createdAt: '2026-01-02T03:04:05.678Z',
};

export function errorCases(each: Each): void {
  for (const name of ['', 'half a \ud83e pair']) {
    each(`rejects the pipeline name ${JSON.stringify(name)}`, async (_, store) => {
      await assert.rejects(store.load(name), { code: 'OFFSETS_CONFIG' });
      await assert.rejects(store.claim(name, seed), {
        code: 'OFFSETS_CONFIG',
      });
    });
  }

  each('a corrupt offset is reported with a remedy and is not overwritten', async (backend, store) => {
    for (const [name, corrupt] of Object.entries(backend.corruptions ?? {})) {
      const claimed = await store.claim(name, seed);
      await store.commit(name, next(claimed, {}));
      await corrupt(name);
      for (const attempt of [
        () => store.load(name),
        () => store.commit(name, { ...claimed, revision: 2 }),
        () => store.load(name), // The commit has not overwritten it.
      ])
        await assertCorrupt(attempt(), name);
      await assert.rejects(
        store.claim(name, seed),
        {
          code: 'OFFSETS_CORRUPT',
        },
        name,
      );
    }
  });

  each('other corrupt records are reported and do not affect the offset', async (backend, store) => {
    const { corruptOtherRecords } = backend;
    if (corruptOtherRecords === undefined) return;
    const { bookmarks } = store;
    for (const [n, text] of ['', 'x', '[1, 2]', 'null', '{"format": 2}', '{"format": 1}'].entries()) {
      const name = `shop-${String(n)}`;
      const claimed = await store.claim(name, seed);
      await store.replace(name, claimed, claimed);
      const held = await store.claim(name, seed);
      await bookmarks.create(name, bookmark);
      await corruptOtherRecords(name, text);
      for (const attempt of [
        () => store.replaced(name),
        () => bookmarks.list(name),
        () => bookmarks.get(name, bookmark.name),
      ])
        await assertCorrupt(attempt(), text);
      assert.equal(await bookmarks.create(name, bookmark), 'exists');
      if (text === '{"format": 2}') {
        await assert.rejects(bookmarks.delete(name, bookmark.name), /A newer release/);
      } else {
        assert.equal(await bookmarks.delete(name, bookmark.name), true);
        assert.equal(await bookmarks.create(name, bookmark), 'created');
      }
      assert.equal(await store.commit(name, next(held, {})), 'saved');
    }
  });

  each(
    'close is idempotent, rejects later calls and does not affect other stores',
    async (backend, store) => {
      const claimed = await store.claim('shop', seed);
      const other = backend.open();
      await other.load('shop');
      await Promise.all([other.close(), other.close()]);
      await other.close();
      const late = [
        other.load('shop'),
        other.claim('shop', seed),
        other.commit('shop', claimed),
        other.replace('shop', claimed, null),
        other.replaced('shop'),
        other.bookmarks.list('shop'),
        other.bookmarks.create('shop', bookmark),
      ];
      await Promise.all(late.map((call) => assert.rejects(call, { code: 'OFFSETS_CLOSED' })));
      assert.equal(await store.commit('shop', next(claimed, {})), 'saved');
    },
  );

  each('close works on an unused store', async (backend) => {
    await backend.open().close();
  });

  each('diagnose explains its findings and changes nothing', async (_, store) => {
    const saved = await store.claim('shop', seed);
    for (const finding of (await store.diagnose?.()) ?? []) assertExplained(finding);
    assert.deepEqual(await store.load('shop'), saved);
    assert.equal(await store.commit('shop', next(saved, {})), 'saved');
  });

  each('the name contains no white space or credentials', (_, store) => {
    assert.match(store.name, /^[^\s@]+$/);
  });
}

async function assertCorrupt(call: Promise<unknown>, corruption: string): Promise<void> {
  await assert.rejects(call, StrandlineError, corruption);
  await assert.rejects(call, { code: 'OFFSETS_CORRUPT', remedy: /./ }, corruption);
}
