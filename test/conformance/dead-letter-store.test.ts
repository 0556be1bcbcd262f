import { restoreEvent } from '@strandline/core';
import {
  databaseKinds,
  MemoryDeadLetters,
  runSql,
  testDatabase,
  testMysqlDatabase,
} from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { deadLetterStoreSuite } from 'strandline/adapter';
import { beforeAll, describe, expect, test } from 'vitest';

async function tablesIn(kind: 'memory' | (typeof databaseKinds)[number]) {
  if (kind === 'memory') {
    let table = new MemoryDeadLetters();
    return {
      open: () => table.store(),
      empty: () => {
        table = new MemoryDeadLetters();
        return Promise.resolve();
      },
      [Symbol.asyncDispose]: () => Promise.resolve(),
    };
  }
  const db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
  return {
    open: () => deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: db.url } }),
    async empty() {
      const schema = kind === 'postgres' ? 'public' : db.name;
      const tables = await runSql(
        db.url,
        `select table_name as name from information_schema.tables where table_schema = '${schema}'`,
      );
      await runSql(db.url, ...tables.map(({ name }) => `delete from ${String(name)}`));
    },
    [Symbol.asyncDispose]: () => db[Symbol.asyncDispose](),
  };
}

const kinds = ['memory', ...databaseKinds] as const;

// Creating a database and its tables takes longer than most cases, so they share one, which is emptied after each.
describe.each(kinds)('%s as a dead-letter store', (kind) => {
  let tables: Awaited<ReturnType<typeof tablesIn>>;

  beforeAll(async () => {
    tables = await tablesIn(kind);
    return () => tables[Symbol.asyncDispose]();
  });

  const setUp = () => Promise.resolve({ open: tables.open, [Symbol.asyncDispose]: () => tables.empty() });
  for (const { name, run } of deadLetterStoreSuite(setUp)) test(name, run);
});

// These are not in the exported suite, so that a user's store need not keep such a series.
describe.each(kinds)('the crash record in %s', (kind) => {
  const fence = (epoch: number) => ({ pipeline: 'shop', epoch });
  const record = (inARow: number, suspect: string | null = null) => ({
    crashes: { unclean: inARow > 0, inARow, suspect },
  });

  test('an owner that calls no handler neither extends nor ends a series of crashes', async () => {
    await using tables = await tablesIn(kind);
    const store = tables.open();
    await using _ = { [Symbol.asyncDispose]: () => store.close() };
    await store.claim(fence(1), 'w0');
    expect(await store.claim(fence(2), 'w0')).toMatchObject(record(0));
    await store.suspect(fence(2), 'x');
    expect(await store.claim(fence(3), 'w0')).toMatchObject(record(1, 'x'));
    expect(await store.claim(fence(4), 'w0')).toMatchObject(record(1, 'x'));
    await store.release(fence(4));
    expect(await store.claim(fence(5), 'w0')).toMatchObject(record(1, 'x'));
    // Progress still ends it.
    expect(await store.claim(fence(6), 'w1')).toMatchObject(record(0));
  });

  test('with a suspect, only the crashes during its call count', async () => {
    await using tables = await tablesIn(kind);
    const store = tables.open();
    await using _ = { [Symbol.asyncDispose]: () => store.close() };
    const crash = async (epoch: number, suspect: string | null, watermark = 'w0') => {
      await store.suspect(fence(epoch), suspect);
      return store.claim(fence(epoch + 1), watermark);
    };
    await store.claim(fence(1), 'w0');
    expect(await crash(1, null)).toMatchObject(record(1));
    expect(await crash(2, null)).toMatchObject(record(2));
    expect(await crash(3, 'x')).toMatchObject(record(1, 'x'));
    expect(await crash(4, 'y')).toMatchObject(record(1, 'y'));
    // Other keys may have moved the watermark meanwhile.
    expect(await crash(5, 'y', 'w1')).toMatchObject(record(2, 'y'));
  });
});

test.each(kinds)(
  'in %s, a repaired row is no repetition of an older row with its key and id',
  async (kind) => {
    await using tables = await tablesIn(kind);
    const store = tables.open();
    await using _ = { [Symbol.asyncDispose]: () => store.close() };
    const fence = { pipeline: 'shop', epoch: 1 };
    await store.claim(fence, 'w0');
    const park = (ordinal: number, type: string, payloadText: string | null) => {
      const event = restoreEvent({
        ...{ id: '1', key: 'a', type, payloadText, payloadFormat: 'json', headersText: null, columns: {} },
        ...{ position: `snapshot:${String(ordinal)}`, table: 'outbox', bytes: 1 },
        transaction: { id: '0', ordinal, commitTime: '2026-01-01T00:00:00.000000Z' },
      });
      const reason = payloadText === null ? 'undeliverable' : 'behind';
      return store.park(fence, 'a', [{ event, reason, failure: null }], 'behind', { perKey: 9, inAll: 9 });
    };
    await park(1, 'paid', '1');
    await park(2, 'paid', '1');
    await park(3, 'paid', '2');
    await park(4, 'paid', '2');
    await park(5, 'sent', null);
    // The same row, corrected.
    await park(6, 'sent', '3');
    const letters = await store.read(fence, 'a', 10);
    expect(letters.map(({ event }) => event.position)).toEqual(['snapshot:1', 'snapshot:3', 'snapshot:5']);
  },
);
