import { openSession, TcpProxy, waitUntil } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { describe, expect, test } from 'vitest';
import { shop } from '../shared/foreign-outbox.js';

describe.each(['postgres', 'mysql'] as const)('on %s, two SQL stores of one process', (kind) => {
  test('share their sessions, and neither a blocked call nor a close disturbs the other', async () => {
    await using db = await shop(kind);
    await using address = await TcpProxy.startPlain(db.url);
    async function open(pipeline: string) {
      const store = deadLetters({ [kind]: { url: address.url }, statementTimeout: '5m' });
      const state = store.state?.();
      const report = {
        id: pipeline,
        host: 'h',
        pid: 1,
        state: 'running',
        epoch: 1,
        startedAt: '',
        reportedAt: '',
        details: {},
      };
      await store.claim({ pipeline, epoch: 1 }, 'start');
      await state?.open({ create: true });
      const renew = () => state?.instances.renew?.(pipeline, report, 120_000);
      await waitUntil('it has a heartbeat', async () => (await renew()) === 'kept');
      return {
        renew,
        write: () => store.suspect({ pipeline, epoch: 1 }, null),
        alive: async (name: string) => (await state?.instances.list(name))?.map(({ id }) => id),
        [Symbol.asyncDispose]: () => store.close(),
      };
    }
    await using a = await open('a');
    await using b = await open('b');
    await waitUntil('one session has the calls, and one the heartbeats', () => address.sqlSessions === 2);
    await using locker = await openSession(db.url);
    await locker.query('begin');
    await locker.query('select id from strandline_letter_owners where id = 1 for update');

    const blocked = a.write().catch((error: unknown) => error);
    expect([await b.write(), await b.alive('a')]).toEqual(['stored', ['a']]);
    await a[Symbol.asyncDispose]();
    expect(await blocked).toMatchObject({ code: 'LETTERS_CLOSED' });
    expect([await b.write(), await b.alive('a'), await b.alive('b')]).toEqual(['stored', [], ['b']]);
    await b[Symbol.asyncDispose]();
    await waitUntil('no session is left', () => address.sqlSessions === 0, { deadlineMs: 4_000 });
  });
});
