import { MysqlDatabase } from '@strandline/mysql/setup';
import { startMariadb, withConnection, type MysqlServer } from '@strandline/servers';
import { testMysqlDatabase, testOutbox } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { closing } from '../../../packages/conformance/src/case.js';
import { event, letter, NO_LIMITS } from '../../../packages/conformance/src/dead-letter-store/fixtures.js';
import { Pipelines } from '../shared/pipelines.js';

const PACKET = 512 * 1_024;
const fence = { pipeline: 'shop', epoch: 1 };

/** A server with a small `max_allowed_packet` and, as is MariaDB's default, without the Performance Schema. */
let server: MysqlServer;

beforeAll(async () => {
  server = await startMariadb({ exclusive: true, settings: { 'max-allowed-packet': String(PACKET) } });
});

afterAll(() => server[Symbol.asyncDispose]());

function asAdministrator(sql: string): Promise<unknown> {
  return withConnection(server.url, (connection) => connection.query(sql));
}

test('a dead letter is stored if each of its fields fits a packet, whatever escaping and batching add', async () => {
  await using db = await testMysqlDatabase('mariadb', server.url);
  await using store = closing(deadLetters({ mysql: { url: db.url } }));
  await store.claim(fence, 'w');
  const texts = [`"'\\?`.repeat(PACKET / 4), '😀é'.repeat(PACKET / 7), 'x'.repeat(PACKET / 2), 'small'];
  const letters = texts.map((text, n) =>
    letter(event('a', n, { payloadFormat: 'text', payloadText: text, headersText: text }), 'failed'),
  );
  expect(await store.park(fence, 'a', letters, 'behind', NO_LIMITS)).toBe('stored');
  const stored = await store.read(fence, 'a', 9);
  expect(
    stored.map(({ event }, n) => event.payloadText === texts[n] && event.headersText === texts[n]),
  ).toEqual(texts.map(() => true));

  const larger = [
    letter(event('b', 9, { payloadFormat: 'text', payloadText: 'x'.repeat(PACKET + 1) }), 'failed'),
  ];
  await expect(store.park(fence, 'b', larger, 'behind', NO_LIMITS)).rejects.toMatchObject({
    code: 'LETTERS_REFUSED',
  });
  await asAdministrator(`set global max_allowed_packet = ${String(2 * PACKET)}`);
  try {
    expect(await store.park(fence, 'b', larger, 'behind', NO_LIMITS)).toBe('stored');
  } finally {
    await asAdministrator(`set global max_allowed_packet = ${String(PACKET)}`);
  }
});

test('the history keeps the payloads that fit a packet, and records the other events without theirs', async () => {
  await using db = await testMysqlDatabase('mariadb', server.url);
  await using outbox = await testOutbox('postgres');
  await using pipelines = new Pipelines(outbox, 'shop');
  const store = deadLetters({ mysql: { url: db.url } });
  await pipelines.start(() => undefined, { deadLetters: store, history: { payloads: true } });
  const shares = [0.4, 0.4, 0.9, 1.1, 0];
  await outbox.insertInOneTransaction(
    shares.map((share) => ({ key: 'a', payload: JSON.stringify({ text: 'x'.repeat(share * PACKET) }) })),
  );
  await db.waitFor('all are recorded', 'select sum(entries) = 5 from strandline_history_segments');
  const kept: boolean[] = [];
  for await (const page of store.history?.('required').read('shop', { span: 1, content: true }) ?? [])
    kept.push(...page.map(({ content }) => content !== null));
  expect(kept).toEqual(shares.map((share) => share < 1));
});

test('on a read-only server, a command still sees the owner and the controls', async () => {
  await using db = await testMysqlDatabase('mariadb', server.url);
  await using outbox = await testOutbox('mariadb');
  await using pipelines = new Pipelines(outbox, 'shop');
  await asAdministrator(`revoke read_only admin on *.* from '${db.name}'@'%'`);
  const options = { mysql: { url: db.url } };
  await pipelines.start(() => undefined, { deadLetters: deadLetters(options) });
  await db.waitFor('the owner has reported', 'select count(*) = 1 from strandline_instances');
  await asAdministrator('set global read_only = on');
  try {
    const command = pipelines.define(() => undefined, { deadLetters: deadLetters(options) });
    expect(await command.control.controls()).toMatchObject({ paused: null });
    expect(await command.offsets.instances.list('shop')).toHaveLength(1);
    expect(
      await command.source.inspect({
        pipeline: 'shop',
        signal: new AbortController().signal,
        log: pipelines.log,
      }),
    ).toMatchObject({ isOwned: true });
  } finally {
    await asAdministrator('set global read_only = off');
  }
});

test('init finds deletes in the binlog and in the auto-increment counter', async () => {
  await using db = await testMysqlDatabase('mariadb', server.url);
  const session = await db.pool.getConnection();
  // Earlier tests have logged events that exceed a packet, and the server cannot list those.
  await session.query('flush binary logs');
  const ways = {
    kept: 'do 0',
    by_row: 'delete from by_row where id = 2',
    by_statement: "set statement binlog_format = 'STATEMENT' for delete from by_statement where id = 2",
    unlogged: 'set statement sql_log_bin = 0 for delete from unlogged',
  };
  for (const [name, deletion] of Object.entries(ways)) {
    await session.query(`create table ${name} (id int auto_increment primary key)`);
    await session.query(`insert into ${name} values (), (), ()`);
    await session.query(deletion);
  }
  session.release();

  const setup = new MysqlDatabase({ protocol: 'mysql', url: db.url, user: db.name, target: 'test' });
  const sampled = await Promise.all((await setup.survey(['*'])).tables.map((table) => setup.sample(table)));
  expect(Object.fromEntries(sampled.map(({ name, hasDeletes }) => [name, hasDeletes]))).toEqual({
    kept: false,
    by_row: true,
    by_statement: true,
    unlogged: true,
  });
});
