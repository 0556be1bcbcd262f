import { testDatabase, testMysqlDatabase, sourceKinds, type DatabaseKind } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { BadEventApp, type AppOptions } from '../shared/bad-event-app.js';
import { ONLY_ITS_DATABASE } from '../shared/strandline-command.js';

interface Stage {
  readonly app: BadEventApp;
  readonly run: (sql: string) => Promise<unknown>;
}

const TABLE = 'create table outbox (n int primary key, id varchar(20), k varchar(20), payload text)';
const MAPPING = "table: 'outbox', id: 'id', payload: 'payload', snapshotOrder: ['n']";
const BY_COLUMN = `outbox: { ${MAPPING}, key: 'k' }`;
const BY_FUNCTION = `outbox: { ${MAPPING}, key: (row) => JSON.parse(row.payload).key }`;

async function withApp(
  kind: DatabaseKind,
  source: string,
  use: (stage: Stage) => Promise<void>,
): Promise<void> {
  await using db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
  const run = (sql: string): Promise<unknown> => ('slot' in db ? db.pool.query(sql) : db.pool.query(sql));
  await run(TABLE);
  const [factory, slot] = 'slot' in db ? ['postgres', `slot: '${db.slot()}',`] : ['mysql', ''];
  const url = `url: '${db.url}'`;
  const options: AppOptions = {
    source: `${factory}({ ${url}, ${slot} ${source} })`,
    deadLetters: `{ ${factory}: { ${url} } }`,
  };
  await using app = new BadEventApp(options);
  await use({ app, run });
}

describe.each(sourceKinds)('one undeliverable event on %s', (kind) => {
  const prefix = kind === 'postgres' ? 'PG' : 'MYSQL';

  test.each(['now', 'snapshot'])(
    "start: '%s': the printed commands keep its neighbours and earlier unsettled events",
    (start) =>
      withApp(kind, `${BY_FUNCTION}, start: '${start}'`, async ({ app, run }) => {
        if (start === 'now') await app.runUntil([]);
        await run(`insert into outbox (n, id, payload) values
        (1, 'early', '{"key":"held"}'), (2, 'a1', '{"key":"a"}'), (3, 'it''s bad', 'secret'),
        (4, 'keyless', '{"key":null}'), (5, 'a2', '{"key":"a"}'), (6, 'late', '{"key":"held"}')`);
        await app.use((pipeline) => pipeline.control.hold('held'));

        const thrown = await app.runUntilError();
        expect(thrown.code).toBe(`${prefix}_ROW`);
        expect(thrown.message).toContain("(id it's bad)");
        expect(thrown.message).not.toContain('secret');
        expect(app.handled).toEqual(['a1']);
        expect(await app.follow(thrown, 'dead-letter')).toMatchObject({
          code: 0,
          stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
        });

        const keyless = await app.runUntilError();
        expect(keyless.code).toBe(`${prefix}_NULL_KEY`);
        expect(await app.follow(keyless, 'skip')).toMatchObject({
          code: 0,
          stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
        });
        expect((await app.follow(keyless, 'skip')).stderr).toContain('already settled');

        await app.runUntil(['a2']);
        await app.use((pipeline) => pipeline.control.release('held'));
        await app.runUntil(['late']);
        expect(app.handled).toEqual(['a1', 'a2', 'early', 'late']);
        expect(await app.letters()).toMatchObject([
          {
            state: 'skipped',
            event: { id: "it's bad", payloadText: 'secret', columns: { n: '3' } },
            failure: { error: { code: thrown.code } },
          },
        ]);
      }),
  );

  test('no other position can be skipped, a skip can be undone, and its dead letter can be retried', () =>
    withApp(kind, `${BY_COLUMN}, start: 'now'`, async ({ app, run }) => {
      await app.runUntil([]);
      await run("insert into outbox (n, id, k) values (1, 'a1', 'a'), (2, null, 'a'), (3, 'a2', 'a')");
      const error = await app.runUntilError();
      const { position = '' } = error;
      const row = (ordinal: string): string => position.replace(/(?<=:)2$|(?<=;)2(?=;)/, ordinal);
      await app.use(async ({ offset }) => {
        const before = (await offset.show()).offset;
        await expect(offset.skip(row('1'))).rejects.toThrow('already settled');
        await expect(offset.skip(row('3'))).rejects.toThrow('a2 at this position is deliverable');
        await expect(offset.skip(row('4'))).rejects.toThrow('no unsettled event');
        await expect(offset.skip('nonsense')).rejects.toMatchObject({ code: `${prefix}_POSITION` });
        await expect(
          offset.skip(position, { review: () => Promise.reject(new Error('cancelled')) }),
        ).rejects.toThrow('cancelled');
        expect((await offset.show()).offset).toEqual(before);
        await offset.skip(position, { deadLetter: true });
        await offset.undo();
      });
      expect((await app.follow(await app.runUntilError(), 'dead-letter')).code).toBe(0);
      expect(await app.letters()).toHaveLength(1);
      await app.use(async (pipeline) => {
        const crossing = await pipeline.replay({ from: { position: row('1') }, dryRun: true });
        await expect(crossing.finished).rejects.toMatchObject({ code: error.code });
        const continued = await pipeline.replay({ from: { position }, dryRun: true });
        expect(await continued.finished).toMatchObject({ events: 1 });
      });
      await app.runUntil(['a2']);
      await app.use(async ({ deadLetters }) => deadLetters?.retry({ state: 'skipped' }));
      await app.runUntil([position]);
      expect(app.handled).toEqual(['a1', 'a2', position]);
    }));
});

test('Postgres: malformed and non-transactional messages are dead-lettered one at a time', () =>
  withApp('postgres', "messages: { prefix: 'shop' }", async ({ app, run }) => {
    const emit = (content: string, transactional = true): string =>
      `select pg_logical_emit_message(${String(transactional)}, 'shop', '${content}');`;
    await app.runUntil([]);
    // The commit record directly follows the non-transactional message.
    await run(
      `begin; ${emit('{"id":1,"key":"a"}')} ${emit('oops')} ${emit('{"id":2,"key":"a"}')} ${emit('stray', false)} commit`,
    );
    for (const problem of ['outside a transaction', 'is not JSON']) {
      const error = await app.runUntilError();
      expect(error.message).toContain(problem);
      expect((await app.follow(error, 'dead-letter')).code).toBe(0);
    }
    await app.runUntil(['2']);
    expect(app.handled).toEqual(['1', '2']);
    expect((await app.letters()).map(({ event }) => event.payload)).toEqual(['stray', 'oops']);
  }));

test('MariaDB: a value that is not text in its character set is dead-lettered as bytes', () =>
  withApp('mariadb', `${BY_COLUMN}, start: 'now'`, async ({ app, run }) => {
    await run('alter table outbox modify payload text character set cp1251');
    await app.runUntil([]);
    await run("insert into outbox values (1, 'a1', 'a', 'x'), (2, 'bad', 'a', x'4198'), (3, 'a2', 'a', 'y')");
    const error = await app.runUntilError();
    expect(error.code).toBe('MYSQL_DECODE');
    expect((await app.follow(error, 'dead-letter')).code).toBe(0);
    await app.runUntil(['a2']);
    expect(app.handled).toEqual(['a1', 'a2']);
    expect(await app.letters()).toMatchObject([{ event: { id: 'bad', key: 'a', payloadText: '0x4198' } }]);
  }));
