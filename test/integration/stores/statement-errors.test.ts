import { databaseKinds, TcpProxy } from '@strandline/test-kit';
import pg from 'pg';
import { deadLetters } from 'strandline';
import { expect, test } from 'vitest';
import { makeReusable } from '../../../packages/postgres/src/connection/session-settings.js';
import { letterDatabase } from '../shared/dead-letter-database.js';

test.each(databaseKinds)(
  '%s: a lock timeout costs no connection, and leaves no transaction open',
  async (kind) => {
    await using database = await letterDatabase(kind);
    await using address = await TcpProxy.start(database.url);
    await using store = Object.assign(
      deadLetters({ ...database.options(address.url), statementTimeout: 3_000 }),
      {
        [Symbol.asyncDispose]: (): Promise<void> => store.close(),
      },
    );
    const write = (pipeline: string): Promise<unknown> => store.suspect({ pipeline, epoch: 1 }, 'event');
    for (const pipeline of ['mail', 'orders']) await store.claim({ pipeline, epoch: 1 }, 'start');
    // Like a server at its connection limit, it serves only the sessions that it has.
    address.freezeNewOnes();
    {
      await using holder = await database.hold();
      await holder.run('select id from strandline_letter_owners where id = 1 for update');
      await expect(write('mail')).rejects.toMatchObject({ code: 'LETTERS_UNAVAILABLE', blocked: true });
      expect(await write('orders')).toBe('stored');
    }
    expect(await write('mail')).toBe('stored');
    await database.run('select id from strandline_letter_owners for update nowait');
  },
);

test("a session of the Postgres source is reusable after a statement's error, unless a transaction is open", async () => {
  await using database = await letterDatabase('postgres');
  const client = new pg.Client(database.url);
  await client.connect();
  await using _closed = { [Symbol.asyncDispose]: () => client.end() };
  const afterError = (): Promise<unknown> => client.query('select 1 / 0').catch(() => makeReusable(client));
  // The error and the session's state may arrive together or apart.
  for (let n = 0; n < 50; n += 1) expect(await afterError()).toBe(true);
  await client.query('begin');
  expect(await afterError()).toBe(false);
});
