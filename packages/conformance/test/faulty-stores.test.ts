import type { HistoryStore, Offset, OffsetStore } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { expect, test } from 'vitest';
import { MemoryHistory } from '../../../test/kit/src/memory-history.js';
import { assertFields, assertOrder } from '../src/assertions.js';
import { historyStoreSuite, offsetStoreSuite } from '../src/index.js';

const FAULTS: Record<string, (store: OffsetStore) => Partial<OffsetStore>> = {
  'commit of a former owner is fenced, whatever its revision': (store) => {
    const commit = store.commit.bind(store);
    return { commit: (name, offset) => commit(name, offset).then(() => 'saved') };
  },
  'replace sets the offset from which the next owner starts': (store) => {
    const replace = store.replace.bind(store);
    return { replace: (name, read, by) => replace(name, read, by && { ...by, completed: [] }) };
  },
  'close is idempotent, rejects later calls and does not affect other stores': () => ({
    close: () => Promise.resolve(),
  }),
};

test.each(Object.entries(FAULTS))('a faulty store fails "%s"', async (title, fault) => {
  const cases = offsetStoreSuite(() => {
    const storage = new Map<string, Offset>();
    return Promise.resolve({
      open() {
        const store = memoryOffsets({ storage });
        return Object.assign(store, fault(store));
      },
      lose: (pipeline) => Promise.resolve(void storage.delete(pipeline)),
      [Symbol.asyncDispose]: () => Promise.resolve(),
    });
  });
  await expect(cases.find(({ name }) => name === title)?.run()).rejects.toMatchObject({
    code: 'ERR_ASSERTION',
  });
});

const HISTORY_FAULTS: Record<string, (store: HistoryStore) => Partial<HistoryStore>> = {
  'a claim stores the settings, and fences every change of a former owner': (store) => ({
    forget: (fence, ids) => store.forget({ ...fence, epoch: Infinity }, ids),
  }),
  'entries come back exactly, whether written together or one by one': (store) => ({
    newest: (pipeline, key, limit) => store.newest(pipeline, Buffer.from(key).toString(), limit),
  }),
  'after small and large writes, every answer is that of a plain array': (store) => ({
    read: (pipeline, { skip, ...read }) =>
      store.read(pipeline, {
        ...read,
        skip: (segment) => skip?.({ ...segment, last: segment.after }) ?? false,
      }),
  }),
  'a hold keeps entries and their rows until it is released or lapses': (store) => ({
    hold: (pipeline, hold) => store.hold(pipeline, { ...hold, cutoff: hold.cutoff + 1 }),
  }),
};

test.each(Object.entries(HISTORY_FAULTS))('a faulty history fails "%s"', async (title, fault) => {
  const history = new MemoryHistory();
  const backend = {
    open: () => ({ ...history.store(), ...fault(history.store()) }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  const cases = historyStoreSuite(() => Promise.resolve(backend), { entries: 500 });
  await expect(cases.find(({ name }) => name === title)?.run()).rejects.toMatchObject({
    code: 'ERR_ASSERTION',
  });
});

test('assertFields ignores only additional fields', () => {
  const actual = { a: 1, list: [{ b: 2, c: 3 }, 4] };
  assertFields(actual, { list: [{ b: 2 }, 4] });
  for (const expected of [{ a: 2 }, { d: null }, { list: [{ b: 2 }] }, { list: [{ b: 3 }, 4] }, { a: {} }])
    expect(() => {
      assertFields(actual, expected);
    }).toThrow();
  expect(() => {
    assertFields(null, { a: 1 });
  }).toThrow();
});

test('assertOrder fails for a missing value', () => {
  expect(() => {
    assertOrder(null, '<', 1);
  }).toThrow('Expected null < 1');
});
