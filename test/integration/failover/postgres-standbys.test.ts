import { OwnershipLostError, type Position, type SourceStream } from '@strandline/core';
import type { PostgresServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { memoryOffsets, postgres, type PostgresOptions } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from '../shared/postgres-cluster.js';
import { Deployment, row, run } from '../shared/postgres-deployment.js';

/** The stream reports to the server four times within `silenceTimeout`. */
const QUICK = { silenceTimeout: 4_000, reconnect: { initialDelay: 10, maxDelay: 100 } };

/** The source without a pipeline, so that the test decides what is confirmed, and when. */
async function open(app: Deployment, options: PostgresOptions = {}): Promise<SourceStream & AsyncDisposable> {
  const offsets = memoryOffsets({ storage: app.storage });
  const stream = await postgres({ ...app.options, ...QUICK, ...options }).open({
    pipeline: app.name,
    load: () => offsets.load(app.name),
    claim: (seed) => offsets.claim(app.name, seed),
    standby: () => undefined,
    signal: new AbortController().signal,
    log: app.log,
  });
  return Object.assign(stream, { [Symbol.asyncDispose]: () => stream.close() });
}

/** Reads in the background. Each entry is the end of a transaction with an event. */
function follow(stream: SourceStream): Position[] {
  const ends: Position[] = [];
  const read = async (): Promise<void> => {
    for await (const { events, passed } of stream.read())
      if (events.length > 0 && passed !== null) ends.push(passed);
  };
  read().catch(() => undefined);
  return ends;
}

describe('with synchronized_standby_slots', () => {
  let cluster: Cluster;
  let server: PostgresServer;
  // The primary knows a standby only by its physical slot, so advancing the slot stands for a flush.
  const flush = (...standbys: string[]): Promise<unknown> =>
    run(
      server.url,
      'select pg_logical_emit_message(true, $$other$$, $$flushes the log$$)',
      ...standbys.map((name) => `select pg_replication_slot_advance('${name}', pg_current_wal_flush_lsn())`),
    );
  const configure = (value: string): Promise<unknown> =>
    run(server.url, `alter system set synchronized_standby_slots = '${value}'`, 'select pg_reload_conf()');

  beforeAll(async () => {
    cluster = new Cluster('17');
    server = await cluster.start('primary');
    await run(server.url, "select pg_create_physical_replication_slot(unnest(array['a', 'b']), true)");
  }, 60_000);
  afterAll(async () => {
    await server[Symbol.asyncDispose]();
    cluster[Symbol.dispose]();
  });

  async function deploy(): Promise<Deployment> {
    await configure('A, "b"');
    return Deployment.create(server);
  }

  /** Returns the end of an event that both standbys have, after which a write follows that neither has. */
  async function settle(app: Deployment, stream: SourceStream): Promise<Position> {
    const ends = follow(stream);
    await app.sql(row(1));
    const end = await waitUntil('the event is read', async () => {
      await flush('a', 'b');
      return ends[0];
    });
    await app.sql('create table dead_letter ()');
    return end;
  }

  async function isReleased(app: Deployment, position: Position): Promise<boolean> {
    const [lsn = ''] = position.split(':');
    const slot = `select from pg_replication_slots where slot_name = '$name' and confirmed_flush_lsn >= '${lsn}'`;
    return (await app.sql(slot)).length > 0;
  }

  /** Waits for reports that span a whole poll of the standbys. */
  async function expectHeld(app: Deployment, position: Position): Promise<void> {
    const [{ now = '' } = {}] = await app.sql('select now()::text');
    await app.until(
      `select from pg_stat_replication join pg_replication_slots on active_pid = pid
       where slot_name = '$name' and reply_time > '${now}'::timestamptz + interval '1.2 s'`,
    );
    expect(await isReleased(app, position)).toBe(false);
  }

  function released(app: Deployment, position: Position, ...standbys: string[]): Promise<unknown> {
    return waitUntil('the slot is confirmed', async () => {
      await flush(...standbys);
      return isReleased(app, position);
    });
  }

  test.each<[string, PostgresOptions]>([
    ['without retention', {}],
    ['with retention', { retention: { age: 1 } }],
  ])('the slot is confirmed once every standby has the earlier writes, %s', async (_, options) => {
    await using app = await deploy();
    await using stream = await open(app, options);
    const end = await settle(app, stream);
    stream.confirm(end);
    await flush('a');
    await expectHeld(app, end);
    await app.sql(
      "select pg_terminate_backend(active_pid) from pg_replication_slots where slot_name = '$name'",
    );
    await waitUntil('it has reconnected', () => stream.status().reconnects === 1);
    await expectHeld(app, end);
    await released(app, end, 'a', 'b');
  });

  test('a close gives up on a standby, and the next start waits for it too', async () => {
    await using app = await deploy();
    await using first = await open(app);
    const end = await settle(app, first);
    app.storage.set(app.name, { ...app.offset, identity: first.identity, watermark: end });
    first.confirm(end);
    await first.close();
    await using second = await open(app);
    follow(second);
    await expectHeld(app, end);
    await released(app, end, 'a', 'b');
  });

  test('a close sends the last position if the standbys have caught up', async () => {
    await using app = await deploy();
    await using stream = await open(app);
    const end = await settle(app, stream);
    stream.confirm(end);
    await flush('a', 'b');
    await stream.close();
    await waitUntil('the slot is confirmed', () => isReleased(app, end));
  });

  test('a missing standby slot holds the log until the setting is cleared', async () => {
    await using app = await deploy();
    await run(server.url, "select pg_create_physical_replication_slot('gone', true)");
    await using stream = await open(app);
    const end = await settle(app, stream);
    await configure('gone');
    await run(server.url, "select pg_drop_replication_slot('gone')");
    stream.confirm(end);
    await expectHeld(app, end);
    await configure('');
    await released(app, end);
  });

  test('a slot that is not synchronized to standbys does not wait for them', async () => {
    await using app = await deploy();
    await app.sql("select pg_create_logical_replication_slot('$name', 'pgoutput')");
    await using stream = await open(app);
    const end = await settle(app, stream);
    stream.confirm(end);
    await released(app, end);
  });
});

test.each(['now', 'snapshot'] as const)(
  'a reconnect to another timeline ends the session in doubt, with start: %s',
  async (start) => {
    using cluster = new Cluster();
    await using server = await cluster.start('server');
    await using app = await Deployment.create(server);
    await app.sql(
      "insert into outbox select i, 'k', 'p' from generate_series(1, 5000) i",
      'alter table outbox add primary key (id)',
    );
    await app.sql(`grant select on outbox to ${app.name}`);
    await using stream = await open(app, { start });
    const doubts: boolean[] = [];
    stream.onDoubt?.((inDoubt) => doubts.push(inDoubt));
    await app.sql(
      "do $$ begin execute format('copy (select) to %L', current_setting('data_directory') || '/standby.signal'); end $$",
    );
    await server.restart();
    await run(server.url, 'select pg_promote()');

    follow(stream);
    await waitUntil('it ends or reconnects', () => stream.lost.aborted || stream.status().reconnects > 0);
    expect(stream.lost.reason).toBeInstanceOf(OwnershipLostError);
    expect(doubts).toEqual([true]);
    expect(stream.identity['timeline']).toBe('1');
  },
);
