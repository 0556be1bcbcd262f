import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { startMariadb, startMysql, startPgBouncer, startPostgres } from '@strandline/servers';
import { databaseKinds, waitUntil } from '@strandline/test-kit';
import type { Pool } from 'pg';
import { deadLetters, DeferError, PermanentError, route, type Handler, type Pipeline } from 'strandline';
import { expect, test, vi } from 'vitest';
import { HistoryStage } from '../shared/history-stage.js';
import {
  context,
  InboxDatabase,
  increment,
  outboxEvent,
  silent,
  type TestEffect,
} from '../shared/inbox-database.js';
import { moduleOf, row, ThreadsShop } from '../shared/threads-shop.js';

const startServer = { postgres: startPostgres, mysql: startMysql, mariadb: startMariadb } as const;
const CHANGED = { code: 'INBOX_SERVER_CHANGED' };

function notYet(error: unknown): false {
  expect(error).toBeInstanceOf(DeferError);
  return false;
}

test.each(databaseKinds)(
  '%s: an inbox refuses the rest of a session after its server restarts, and waits for a read-only one',
  async (kind) => {
    await using server = await startServer[kind]({ exclusive: true });
    await using database = await InboxDatabase.create(kind, server.url);
    const effect = increment(kind === 'postgres');
    const lines: string[] = [];
    const log = { ...silent, info: (_: object, message: string) => void lines.push(message) };
    const old = context({ sessionId: 'old', log });
    await database.handler(effect)(outboxEvent('0'), context());
    const url = await database.poorUser();
    if (kind === 'postgres') await database.run('GRANT ALL ON counters, strandline_inbox TO PUBLIC');
    const { pool } = database.open(4, url);
    const [handle, sibling] = [
      database.handlerOn(pool, effect),
      database.handlerOn(pool, effect, { name: 'other' }),
    ];
    const unchecked = database.handlerOn(pool, effect, { detectFailover: false });
    // Over several connections, which must all name the same server.
    await Promise.all(['1', '2', '3', '4'].map((id) => handle(outboxEvent(id), old)));

    // After many new records, an inbox on Postgres inserts them in another way.
    const busy = database.batchHandler(() => undefined, { table: 'busy' });
    const busySession = context({ sessionId: 'busy' });
    const many = Array.from({ length: 200 }, (_, id) => outboxEvent(String(id)));
    await busy(many, busySession);
    await busy([outboxEvent('a')], busySession);

    await server.restart();

    await expect(busy([outboxEvent('b')], busySession)).rejects.toMatchObject(CHANGED);
    expect(await database.records('busy')).toBe(201);
    await expect(sibling(outboxEvent('5'), old)).rejects.toMatchObject(CHANGED);
    await expect(handle(outboxEvent('5'), old)).rejects.toMatchObject(CHANGED);
    expect([await database.counter('k'), await database.records()]).toEqual([5, 5]);
    expect(lines).toEqual([expect.stringContaining('has failed over or restarted')]);
    await handle(outboxEvent('5'), context({ sessionId: 'new' }));
    await expect(handle(outboxEvent('6'), old)).rejects.toMatchObject(CHANGED);
    await unchecked(outboxEvent('6'), old);
    expect(await database.counter('k')).toBe(7);

    // As in a switchover: the open connections become read-only, and new ones are writable.
    const used: number[] = [];
    const demote: TestEffect = async (tx) => {
      used.push(await tx.session());
      if (used.length > 1) return;
      await tx.run(
        kind === 'postgres' ? 'SET default_transaction_read_only = on' : 'SET SESSION TRANSACTION READ ONLY',
      );
    };
    const demoted = database.handlerOn(database.open(1, url).pool, demote);
    await demoted(outboxEvent('7'), context());
    await expect(demoted(outboxEvent('8'), context())).rejects.toBeInstanceOf(DeferError);
    await waitUntil('the delay is over', () => demoted(outboxEvent('8'), context()).then(() => true, notYet));
    expect(new Set(used).size).toBe(2);
    // The same error from another database of the effect is an ordinary failure.
    const foreign = Object.assign(new Error('read-only'), { code: '25006', errno: 1290 });
    const failing = database.handlerOn(pool, () => Promise.reject(foreign));
    await expect(failing(outboxEvent('9'), context())).rejects.toBe(foreign);
  },
);

test('a dead letter is not marked as handled on another server, which may lack its effect', async () => {
  await using server = await startPostgres({ exclusive: true });
  const store = deadLetters({ postgres: { url: server.url } });
  await using _ = { [Symbol.asyncDispose]: () => store.close() };
  const first = { pipeline: 'shop', epoch: 1 };
  const second = { ...first, epoch: 2 };
  await store.claim(first, 'w0');
  const letter = { event: outboxEvent('1'), reason: 'overflow', failure: null } as const;
  await store.park(first, 'k', [letter], 'behind', { perKey: 9, inAll: 9 });
  const letters = await store.read(first, 'k', 9);

  await server.restart();
  await waitUntil('it is reachable', () => store.read(first, 'k', 9).then(Boolean, () => false));

  expect([await store.handled(first, letters), await store.remove?.(first, letters)]).toEqual([
    'fenced',
    'fenced',
  ]);
  expect(await store.claim(second, 'w0')).toMatchObject({ keys: [{ key: 'k', letters: 1 }] });
  expect(await store.handled(second, letters)).toBe('stored');
});

test('an inbox on Postgres names the new server behind a pooler that keeps its connection open, in the next session', async () => {
  await using server = await startPostgres({ exclusive: true });
  await using database = await InboxDatabase.create('postgres', server.url);
  await using bouncer = await startPgBouncer({ upstream: server });
  const pooled = new URL(database.url);
  pooled.port = new URL(bouncer.url).port;
  const { pool } = database.open(2, pooled.href);
  // A restart can take longer than the pool keeps an idle connection.
  (pool as Pool).options.idleTimeoutMillis = 0;
  const handle = database.handlerOn(pool, () => undefined);
  await handle(outboxEvent('1'), context({ sessionId: 'old' }));

  await server.restart();

  // One takes the old connection and one a new connection, which must not seem to lead to two servers.
  await Promise.all(['2', '3'].map((id) => handle(outboxEvent(id), context({ sessionId: 'new' }))));
  expect([await database.records(), (pool as Pool).totalCount]).toEqual([3, 2]);
});

test('the crash of one Postgres backend counts as another server, and ordinary maintenance does not', async () => {
  await using server = await startPostgres({ exclusive: true });
  await using database = await InboxDatabase.create('postgres', server.url);
  await database.handler(() => undefined)(outboxEvent('first'), context());
  const url = await database.poorUser();
  await database.run('GRANT ALL ON strandline_inbox TO PUBLIC');
  const store = deadLetters({ postgres: { url } });
  await using _ = { [Symbol.asyncDispose]: () => store.close() };
  const storeServer = (): Promise<string | undefined> => Promise.resolve(store.checkpoints?.server?.());
  const handle = database.handler(() => undefined, {}, { max: 1, url });
  // Earlier releases stored this text, and it still names a server that has not recovered.
  const [released] = await database.run('SELECT extract(epoch FROM pg_postmaster_start_time())::text AS at');
  expect(await storeServer()).toBe(released?.['at']);

  for (const sessionId of ['first crash', 'second crash']) {
    const session = context({ sessionId });
    const before = await storeServer();
    await handle(outboxEvent(sessionId), session);
    await database.run("SELECT pg_stat_reset(), pg_stat_reset_shared('bgwriter'), pg_reload_conf()");
    await database.run('CHECKPOINT');
    await handle(outboxEvent(`${sessionId} maintained`), session);
    expect(await storeServer()).toBe(before);

    const writer = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'";
    const pid = Number((await database.run(writer))[0]?.['pid']);
    process.kill(pid, 'SIGKILL');
    const hasRecovered = async (): Promise<boolean> =>
      (await database.run(`${writer} AND pid <> ?`, [pid])).length > 0 && (await storeServer()) !== undefined;
    await waitUntil('the server has recovered', () => hasRecovered().catch(() => false));

    expect(await storeServer()).not.toBe(before);
    await expect(handle(outboxEvent('late'), session)).rejects.toMatchObject(CHANGED);
  }
});

/** Fails as an inbox does whose server has changed: in every call of the first session that calls it. */
function changedOnce(
  handled: string[],
): (input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext) => void {
  let first: string | undefined;
  return (input, { sessionId, attempt }) => {
    first ??= sessionId;
    if (sessionId === first)
      throw new Error('wrapped', { cause: Object.assign(new Error('changed'), CHANGED) });
    for (const { id } of 'key' in input ? [input] : input) handled.push(`${id}/${String(attempt)}`);
  };
}

async function expectNewSession(
  pipeline: Pipeline,
  handled: string[],
  ids: readonly string[],
): Promise<void> {
  await waitUntil('the events are handled', () => handled.length === ids.length);
  expect(handled.toSorted()).toEqual(ids.map((id) => `${id}/1`).toSorted());
  expect(pipeline.totals()).toMatchObject({ ownershipsLost: 1, retries: 0 });
}

test.each([
  ['single events', (handle: Handler) => ({ handle })],
  ['batches across keys', (handle: Handler) => ({ handle, batch: { across: 'keys' } })],
  ['routed batches', (handle: Handler) => ({ handle: route({}, { unknown: handle }), batch: { max: 5 } })],
])('a changed server ends the session and spends no attempt, with %s', async (_, optionsOf) => {
  await using stage = await HistoryStage.create('postgres');
  const handled: string[] = [];
  const pipeline = await stage.start({
    ...(optionsOf(changedOnce(handled)) as object),
    retry: { attempts: 1 },
    parking: { schedule: null },
  });
  await expectNewSession(pipeline, handled, await stage.insert('a', 'b', 'a'));
  expect(await pipeline.deadLetters?.counts()).toMatchObject({ waiting: 0, skipped: 0 });
});

test('a changed server ends the session from the call of a dead letter', async () => {
  await using stage = await HistoryStage.create('postgres');
  const handled: string[] = [];
  let handle: Handler = () => Promise.reject(new PermanentError('broken'));
  const pipeline = await stage.start({ handle: (event, ctx) => handle(event, ctx) });
  const ids = await stage.insert('a', 'a');
  await waitUntil('they are parked', async () => (await pipeline.deadLetters?.counts())?.waiting === 2);
  handle = changedOnce(handled);
  await pipeline.deadLetters?.retry({ key: 'a' });
  await expectNewSession(pipeline, handled, ids);
});

test('a changed server ends the session from a thread', async () => {
  await using shop = await ThreadsShop.open();
  const pipeline = await shop.start({ handle: moduleOf('server-changed'), retry: { attempts: 1 } });
  await shop.outbox.insert([row('a')]);
  await waitUntil('the event is settled', () => pipeline.status().settled === 1);
  expect(pipeline.totals()).toMatchObject({ ownershipsLost: 1, retries: 0 });
});

test('a changed server fails a replay, which has to be restarted', async () => {
  await using stage = await HistoryStage.create('postgres');
  await stage.deliver(['a']);
  const replay = await stage.define().replay({ from: 'earliest', handler: changedOnce([]) });
  await expect(replay.finished).rejects.toMatchObject({
    code: 'REPLAY_EFFECTS_LOST',
    remedy: expect.stringContaining('--restart') as string,
  });
});

test('a rebuild of all keys fails if its SQL store has changed its server, and keeps its hold', async () => {
  await using stage = await HistoryStage.create('postgres');
  await stage.deliver(['a']);
  const store = stage.store();
  // As after a failover whose former primary stays up, so that no connection breaks.
  const server = vi.spyOn(store.checkpoints ?? expect.fail(), 'server');
  const pipeline = stage.rebuildable({
    deadLetters: store,
    handle: () => void server.mockResolvedValue('another'),
  });
  await expect((await pipeline.rebuild()).finished).rejects.toMatchObject({ code: 'REPLAY_EFFECTS_LOST' });
  expect((await pipeline.control.controls()).held).toHaveLength(1);
});
