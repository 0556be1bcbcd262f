import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { OwnershipLostError, WITHOUT_STORE, type Offset, type StrandlineError } from '@strandline/core';
import { startReplica, withConnection, type MysqlServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { afterAll, describe, expect, test } from 'vitest';
import { bothKinds } from '../shared/mysql-follower.js';
import { row, type InitProject } from '../shared/mysql-init-project.js';
import { endDumps, purge, Topology } from '../shared/mysql-topology.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

const primaries = new OwnMysqlServers();
afterAll(() => primaries[Symbol.asyncDispose]());

const CREATED_AT = "alter table outbox add created_at datetime not null default '2020-01-01'";

/** Runs the pipeline until its offset is at the end of the log. */
async function readToEnd(app: InitProject): Promise<Offset> {
  await app.start();
  const state = await app.source.inspect(app.request);
  await waitUntil('the offset is at the end of the log', async () => {
    const offset = await app.offset();
    return offset !== null && state.compare(offset.watermark, state.head) >= 0;
  });
  await app.stop();
  return waitUntil('there is an offset', () => app.offset());
}

/** Null if a reader opens at the saved offset, as that of `verify` does. */
async function readerError(app: InitProject): Promise<StrandlineError | null> {
  const { watermark: after = '', identity = {} } = (await app.offset()) ?? {};
  try {
    await (await app.source.reader({ ...app.request, from: { after, identity } })).close();
    return null;
  } catch (error) {
    return error as StrandlineError;
  }
}

async function doctorOnOffset(app: InitProject): Promise<unknown> {
  const findings = await app.source.diagnose?.({ ...app.request, offset: await app.offset(), lag: null });
  return findings?.find(({ check }) => check === 'mysql-offset');
}

/** For a test that writes offsets by hand, which a checkpoint would overrule. */
function withoutStore(app: InitProject): void {
  app.options.firstStart = 'now';
  const mark = `[Symbol.for('${String(WITHOUT_STORE.description)}')]: true`;
  app.edit(/source: (mysql\(\{[^]*?\n {2}\}\)),/, `source: { ...$1, ${mark} },`);
}

function problemOf(error: StrandlineError | null): string {
  return error?.message.replace(error.remedy, '') ?? '';
}

describe.each(bothKinds)('a failover of %s', (kind) => {
  test('that loses no event is no gap, although the last event was purged', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, replica } = topology;
    await app.sql(CREATED_AT);
    await app.deliver(1);
    await topology.note();
    await replica.catchUp();
    await purge(app, replica);
    await topology.note();
    await topology.cut();
    await topology.note(5);
    await readToEnd(app);

    app.server = replica;
    await app.start();
    const lag = await app.failure('MYSQL_POSITION_AHEAD');
    expect([lag.transient, (await app.source.recovery?.(app.request))?.gapOf(lag)]).toEqual([true, null]);

    await topology.failOver();
    expect(await app.heldBack()).toBe('');
    // On MariaDB these take the numbers of the lost transactions.
    await app.insert(2, 3);
    expect(await app.heldBack()).toContain('it has not reached');
    expect(await readerError(app)).toBeNull();
    expect(await doctorOnOffset(app)).toMatchObject({ result: 'pass' });

    // An owner that crashes after its claim leaves the lost watermark with a new identity.
    const saved = await waitUntil('there is an offset', () => app.offset());
    const stream = await app.source.open({
      ...app.request,
      standby: () => undefined,
      load: () => Promise.resolve(saved),
      claim: async ({ identity }) => {
        await app.changeOffset({ identity });
        return { ...saved, identity };
      },
    });
    await stream.close();
    expect(stream.compare(stream.offset.watermark, saved.watermark)).toBeLessThan(0);

    await app.start();
    await app.delivered(1, 2, 3);
    await app.stop();
    await app.deliver(4);
  });

  test('keeps the completed events of a range that ends in lost writes', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app } = topology;
    withoutStore(app);
    await app.deliver(1, 2, 3);
    await topology.cut();
    await topology.note(5);
    const { watermark: last } = await readToEnd(app);
    const [watermark = '', , first = ''] = app.handled.map(({ position }) => position);
    await app.changeOffset({ watermark, completed: [{ first, last }] });
    await topology.failOver();
    await app.insert(4);
    await app.start();
    await app.delivered(1, 2, 3, 2, 4);
  });

  test('that loses handled events stops it, and the printed statement prevents the reuse of their ids', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app } = topology;
    withoutStore(app);
    await app.deliver(1);
    const valid = await readToEnd(app);
    await topology.cut();
    await app.deliver(2, 3, 4);
    const lost = await readToEnd(app);
    await topology.failOver();
    await topology.note(9);

    // The second watermark is valid, as after the rollback to a checkpoint.
    for (const { watermark } of [lost, valid]) {
      await app.changeOffset({ watermark });
      await app.start();
      const problem = problemOf(await app.failure('MYSQL_POSITION_AHEAD'));
      expect(problem).toContain('commits that were already handled');
      expect(problem).toContain(`ids 2 to 4 of ${app.name}.outbox`);
      expect(problemOf(await readerError(app))).toBe(problem);
    }
    expect(await doctorOnOffset(app)).toMatchObject({ result: 'fail' });
    const error = await readerError(app);
    expect(error?.remedy).toContain('strandline verify --repair');
    const [, statement = ''] = /run: (.*?;)/.exec(problemOf(error)) ?? [];
    const rows = await app.sql(statement, "insert into outbox (k) values ('a')", 'select id from outbox');
    expect(rows.map(({ id }) => Number(id))).toEqual([1, 5]);
    expect(problemOf(await readerError(app))).not.toContain('alter table');

    // Without a mark, and with one that ends before the watermark, nothing shows what the lost writes were.
    const { identity } = await app.source.inspect(app.request);
    for (const saved of [identity, valid.identity]) {
      await app.changeOffset({ watermark: lost.watermark, identity: saved });
      expect(problemOf(await readerError(app))).toContain('may have been lost');
    }
  });

  test('is followed on a replica of the new primary', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, replica } = topology;
    await using sibling = await startReplica(replica, { origin: 'local' });
    await app.deliver(1);
    await topology.cut();
    await topology.note(2);
    await readToEnd(app);
    await sibling.catchUp();
    app.server = sibling;
    expect(await readerError(app)).toMatchObject({ transient: true });
    await topology.failOver();
    await app.insert(2, 3, 4);
    await sibling.catchUp();
    app.server = sibling;
    await app.start();
    await app.delivered(1, 2, 3, 4);
  });

  test.each(['commit', 'rollback'])('does not skip a prepared XA transaction (%s)', async (decision) => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, primary } = topology;
    await app.deliver(1);
    await withConnection(`${primary.url}/${app.name}`, async (session) => {
      for (const statement of ["xa start 'x'", row(2), "xa end 'x'", "xa prepare 'x'"])
        await session.query(statement);
      await topology.cut();
      if (decision === 'rollback') await session.query("xa rollback 'x'");
    });
    await topology.note();
    await readToEnd(app);
    await topology.failOver();
    // The next test uses the former primary, where a prepared transaction would refuse its first start.
    if (decision === 'commit') await app.sqlOn(primary, "xa rollback 'x'");
    await app.sql("xa commit 'x'");
    await app.start();
    // After the lost rollback, the offset no longer says where the rows are.
    await (decision === 'commit' ? app.delivered(1, 2) : app.failure('MYSQL_POSITION_AHEAD'));
  });

  test('ends the session when only new connections reach the other server', async () => {
    await using topology = await Topology.start(await primaries.fresh(kind));
    const { app, primary, replica } = topology;
    await app.deliver(1);
    await replica.catchUp();
    await topology.failOver();
    await app.insert(2);
    await using address = await movableAddress(primary);
    app.port = address.port;
    const offset = await waitUntil('there is an offset', () => app.offset());
    const stream = await app.source.open({
      ...app.request,
      standby: () => undefined,
      load: () => Promise.resolve(offset),
      claim: () => Promise.resolve(offset),
    });
    try {
      address.target = replica;
      await endDumps(primary);
      const read = async (): Promise<string | undefined> => {
        for await (const { events } of stream.read()) if (events.at(-1)?.id === '2') return 'an event';
        return undefined;
      };
      await expect(read()).rejects.toBeInstanceOf(OwnershipLostError);
      expect(stream.lost.aborted).toBe(true);
    } finally {
      await stream.close();
    }
  });
});

/** Like a DNS name: open connections stay with the former server. */
async function movableAddress(
  target: MysqlServer,
): Promise<AsyncDisposable & { readonly port: number; target: MysqlServer }> {
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const upstream = connect(address.target.port, address.target.host);
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from);
      from.on('error', () => to.destroy()).pipe(to);
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const address = {
    port: (server.address() as AddressInfo).port,
    target,
    [Symbol.asyncDispose]: (): Promise<void> => {
      for (const socket of sockets) socket.destroy();
      return server[Symbol.asyncDispose]();
    },
  };
  return address;
}
