import assert from 'node:assert/strict';
import type { ErasureMark } from '@strandline/core';
import { CONTENT, entry } from './entries.js';
import { Owner, type Each } from './fixtures.js';

const MARK: ErasureMark = {
  id: '1',
  keyChecksum: 0xff_ff_ff_ff,
  checksum: 0,
  from: 0,
  to: 1_800_000_000_123,
  hasRow: true,
};
const DELIVERED: ErasureMark = { ...MARK, id: '2', wasDelivered: true };
const UNKNOWN: ErasureMark = { ...MARK, keyChecksum: null, checksum: null, from: MARK.to, hasRow: false };

export function erasureCases(each: Each): void {
  each(
    'erasure marks, if supported, are replaced by id, and outlast entries and remembered ids',
    async (owner, backend) => {
      const { store, pipeline, fence } = owner;
      const command = backend.open();
      if (command.markErased === undefined) return;
      const other = await new Owner(store, 'other').claim();
      await owner.append(1, [entry(1), entry(2)]);
      await command.markErased(pipeline, [{ ...MARK, checksum: 7 }, DELIVERED]);
      await command.markErased(pipeline, [MARK, UNKNOWN]);
      await command.markErased('/shared', [UNKNOWN]);
      await owner.expireAll((id) => id === '1');
      await store.forget(fence, ['1']);
      assert.deepEqual(await store.erased?.(pipeline, ['1', '3']), [MARK, UNKNOWN]);
      assert.deepEqual(await store.erased?.(pipeline, ['2']), [DELIVERED]);
      assert.deepEqual(await store.erased?.('/shared', ['1', '2']), [UNKNOWN]);
      for (const name of [other.pipeline, '/other', 'unknown'])
        assert.deepEqual(await store.erased?.(name, ['1']), []);
      assert.equal((await store.lookUp(pipeline, ['1', '2'])).size, 0);
    },
  );

  each(
    'removeContent, if present, deletes the content of the named entries, and nothing else',
    async (owner, backend) => {
      const command = backend.open();
      if (command.removeContent === undefined) return;
      const entries = Array.from({ length: 600 }, (_, n) =>
        entry(n, { content: n % 7 === 3 ? null : { ...CONTENT, payloadText: `line\n${String(n)}` } }),
      );
      const reused = entry(600, { id: '5', content: CONTENT });
      const other = await new Owner(owner.store, 'other').claim();
      await other.append(1, entries);
      await owner.append(1, [...entries, reused]);
      await owner.append(2, entries.slice(0, 9));
      const chosen = entries.filter((_, n) => n % 5 === 0);
      // The second call is that of an attempt after a crash.
      for (const some of [chosen.slice(0, 9), chosen])
        await command.removeContent(
          owner.pipeline,
          some.map(({ id, position }) => ({ span: 1, id, position })),
        );
      const expected = entries.map((one) => (chosen.includes(one) ? { ...one, content: null } : one));
      assert.deepEqual(await owner.read(1), [...expected, reused]);
      assert.deepEqual([await owner.read(2), await other.read(1)], [entries.slice(0, 9), entries]);
    },
  );

  each(
    'replaceKeys, if present, changes the keys of the named entries, and nothing else',
    async (owner, backend) => {
      const command = backend.open();
      if (command.replaceKeys === undefined) return;
      // These two have the same `keyChecksumOf`.
      const [key, replacement] = ['costarring', 'liquid'];
      // Enough for a store that indexes its entries only in bulk.
      const entries = Array.from({ length: 4_500 }, (_, n) =>
        entry(n, { key: n % 500 === 7 ? key : `k${String(n % 90)}`, content: n % 3 === 0 ? null : CONTENT }),
      );
      await owner.append(1, entries);
      const chosen = entries.filter((one, n) => one.key === key && n !== 507);
      await command.replaceKeys(
        owner.pipeline,
        chosen.map(({ id, position }) => ({ span: 1, id, position, key: replacement })),
      );
      const expected = entries.map((one) => (chosen.includes(one) ? { ...one, key: replacement } : one));
      assert.deepEqual(await owner.read(1), expected);
      const idsOf = (some: readonly { readonly id: string }[]): string[] => some.map(({ id }) => id);
      assert.deepEqual(idsOf(await command.newest(owner.pipeline, key, 100)), ['507']);
      assert.deepEqual(
        idsOf(await command.newest(owner.pipeline, key, 100, replacement)),
        idsOf(entries.filter((one) => one.key === key)).reverse(),
      );
    },
  );
}
