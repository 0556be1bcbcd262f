import type { InstanceReport } from '@strandline/core';
import { startPgBouncer, startPostgres } from '@strandline/servers';
import { deadLetters, type DeadLettersOptions } from '@strandline/stores/sql';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { letterDatabase } from '../shared/dead-letter-database.js';

const LONG = 600_000;
const at = '2026-01-01T00:00:00.000Z';

const reportOf = (id: string): InstanceReport => ({
  id,
  host: 'h',
  pid: 1,
  state: 'running',
  epoch: 1,
  startedAt: at,
  reportedAt: at,
  details: {},
});

/** One process's connection to the state tables. */
async function connect(options: DeadLettersOptions) {
  const store = deadLetters(options);
  const state = store.state?.() ?? expect.fail('The store has no state tables.');
  expect(await state.open({ create: true })).toBeNull();
  const { instances } = state;
  return {
    instances,
    renew: async (id: string, ttl = LONG) => instances.renew?.('shop', reportOf(id), ttl),
    ids: async () => (await instances.list('shop')).map(({ id }) => id).toSorted(),
    close: () => store.close(),
    [Symbol.asyncDispose]: () => store.close(),
  };
}

describe.concurrent.each(databaseKinds)('on %s, an unchanged report', (kind) => {
  test('is written once, and counts until its process leaves or its connection ends', async () => {
    await using database = await letterDatabase(kind);
    await using reader = await connect(database.options());
    await using leaving = await connect(database.options());
    await using killed = await connect(database.options());
    expect([await leaving.renew('leaving'), await killed.renew('killed')]).toEqual(['written', 'written']);
    const rows = () => database.run('select expires_at, report from strandline_instances order by report');
    const stored = await rows();
    expect([await leaving.renew('leaving'), await killed.renew('killed')]).toEqual(['kept', 'kept']);
    expect(await rows()).toEqual(stored);
    expect(await reader.ids()).toEqual(['killed', 'leaving']);

    await killed.close();
    await waitUntil('the server has noticed', async () => (await reader.ids()).join() === 'leaving');
    await leaving.instances.leave('shop', 'leaving');
    expect([await reader.ids(), await rows()]).toEqual([[], []]);
  });

  test('expires while its process is frozen, and counts again when that continues', async () => {
    await using database = await letterDatabase(kind);
    await using reader = await connect(database.options());
    await using frozen = await connect(database.options());
    await frozen.renew('frozen', 1_000);
    await waitUntil('it has expired', async () => (await reader.ids()).length === 0);
    await frozen.renew('frozen');
    expect(await reader.ids()).toEqual(['frozen']);
  });

  test('counts again after a reconnect, also if a reader has deleted it meanwhile', async () => {
    await using database = await letterDatabase(kind);
    await using owner = await connect(database.options());
    await owner.renew('owner');
    await database.endSessions();
    await using reader = await connect(database.options());
    expect(await reader.ids()).toEqual([]);
    await waitUntil(
      'it has reconnected',
      async () => (await owner.renew('owner').catch(() => null)) !== null,
    );
    expect(await reader.ids()).toEqual(['owner']);
  });
});

test('behind a transaction pooler, each process stays listed and a dead one expires', async () => {
  await using server = await startPostgres();
  await using bouncer = await startPgBouncer({ upstream: server });
  const options = { postgres: { url: bouncer.url } };
  await using a = await connect(options);
  await using b = await connect(options);
  await using c = await connect(options);
  await using reader = await connect(options);
  for (let round = 0; round < 10; round += 1) {
    await Promise.all([a.renew('a'), b.renew('b'), c.renew('c')]);
    expect(await reader.ids()).toEqual(['a', 'b', 'c']);
  }
  await using killed = await connect(options);
  await killed.renew('killed', 1_000);
  await killed.close();
  await waitUntil('it has expired', async () => !(await reader.ids()).includes('killed'));
});
