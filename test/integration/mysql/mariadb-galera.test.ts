import { rmSync } from 'node:fs';
import path from 'node:path';
import type { LogRecovery, Offset } from '@strandline/core';
import { startGalera, withConnection, type MysqlServer } from '@strandline/servers';
import { FailoverStage, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover } from '../shared/failover-checks.js';
import { InitProject } from '../shared/mysql-init-project.js';
import { purge, sharedGtids } from '../shared/mysql-topology.js';

type Settings = Readonly<Record<string, string>>;

/** Two nodes for the tests of a group, which run one after another. */
function twoNodes(first: Settings, second: Settings): { a: MysqlServer; b: MysqlServer } {
  const nodes = {} as { a: MysqlServer; b: MysqlServer };
  beforeAll(async () => {
    const cluster = await startGalera([first, second]);
    Object.assign(nodes, { a: cluster.nodes[0], b: cluster.nodes[1] });
    return () => cluster[Symbol.asyncDispose]();
  }, 300_000);
  return nodes;
}

/** Galera does not replicate the rows of a MEMORY table, so they take GTIDs on this node only. */
function logLocally(node: MysqlServer, transactions: number): Promise<void> {
  return withConnection(node.url, async (connection) => {
    await connection.query('create database if not exists scratch');
    await connection.query('create table if not exists scratch.sessions (n int) engine = memory');
    for (let n = 0; n < transactions; n += 1)
      await connection.query('insert into scratch.sessions values (1)');
  });
}

/** Resolves when the node has applied everything that the cluster has committed. */
async function applied(node: MysqlServer): Promise<void> {
  await withConnection(node.url, async (connection) => {
    await connection.query('set wsrep_sync_wait = 1');
    await connection.query('select count(*) from mysql.db');
  });
}

/** The node applies nothing until a session waits for it to catch up. Then `meanwhile` is awaited. */
function whileLagging(node: MysqlServer, meanwhile: () => Promise<unknown>): Promise<void> {
  return withConnection(node.url, async (connection) => {
    await connection.query('flush tables with read lock');
    const work = meanwhile();
    const isAwaited = waitUntil('a session waits for the node', async () => {
      const [rows] = await connection.query(
        "select 1 from information_schema.processlist where info = 'select 1'",
      );
      return Array.isArray(rows) && rows.length > 0;
    });
    await Promise.race([isAwaited, work.then(() => isAwaited)]);
    await connection.query('unlock tables');
    await work;
  });
}

async function rejoin(node: MysqlServer, meanwhile: () => Promise<void>): Promise<void> {
  await node.stop();
  rmSync(path.join(node.dataDirectory ?? '', 'grastate.dat'));
  await meanwhile();
  await node.start();
  // It accepts logins before it has joined, and refuses writes until then.
  await withConnection(node.url, (connection) =>
    waitUntil('the node has joined', async () => {
      const [rows] = await connection.query("show global status like 'wsrep_ready'");
      return JSON.stringify(rows).includes('"ON"');
    }),
  );
}

async function savedOffset(app: InitProject): Promise<Offset> {
  return (await app.offset()) ?? expect.fail('There is no offset.');
}

async function recovery(app: InitProject): Promise<LogRecovery> {
  return (await app.source.recovery?.(app.request)) ?? expect.fail('The source has no recovery.');
}

/** The pipeline is cut off for some events, and then reaches the other node. The application moves first. */
async function move(stage: FailoverStage, to: MysqlServer): Promise<void> {
  stage.address.cut();
  await stage.untilWritten();
  await stage.writer.stop();
  await applied(to);
  stage.moveTo(to);
  stage.writer.start();
  await stage.untilWritten();
  stage.address.mend();
}

describe.each([
  ['number their own GTIDs', { 'server-id': '1' }, { 'server-id': '1' }, [1, 1, 1]],
  ['share GTIDs and a server id', sharedGtids(1), sharedGtids(2), [0, 0, 1]],
])('a deployment on Galera nodes that %s', { timeout: 300_000 }, (_, first, second, repairs) => {
  const nodes = twoNodes(first, second);
  const isShared = 'wsrep-gtid-mode' in first;
  let stage: FailoverStage;

  beforeAll(async () => {
    if (!isShared) await logLocally(nodes.a, 100);
    stage = await FailoverStage.start(nodes.a, {
      prepare: async ({ project }) => void (await project.succeed('bookmark', 'create', 'first')),
    });
    return () => stage[Symbol.asyncDispose]();
  }, 300_000);

  test('a move to a node with lower numbers needs no command', async () => {
    expect(await recover(stage, () => move(stage, nodes.b))).toBe(repairs[0]);
  });

  test('nor does the move back', async () => {
    expect(await recover(stage, () => move(stage, nodes.a))).toBe(repairs[1]);
  });

  test('nor does a move after transactions that only one node has logged', async () => {
    await logLocally(nodes.a, 5);
    await stage.check();
    expect(await recover(stage, () => move(stage, nodes.b))).toBe(repairs[2]);
  });

  test('nor does a move to a node that lags behind the delivered events', async () => {
    await logLocally(nodes.b, 5);
    const moveAhead = async (): Promise<void> => {
      await stage.untilWritten();
      await stage.untilDelivered();
      stage.address.cut();
      stage.address.redirect(nodes.a.url);
      stage.address.mend();
    };
    expect(await recover(stage, () => whileLagging(nodes.a, moveAhead))).toBe(1);
  });

  test('a bookmark from before the moves replays every event', async () => {
    await stage.writer.stop();
    await stage.untilDelivered();
    const { stdout } = await stage.project.succeed('replay', '--from', 'first', '--dry-run', '--json');
    const [row] = await stage.sql('select count(*) as events from outbox');
    expect(JSON.parse(stdout)).toMatchObject({ complete: true, events: Number(row?.['events']) });
  });

  test('a restart on the same node needs no repair', async () => {
    stage.writer.start();
    await stage.untilWritten();
    await stage.stopProcesses();
    await stage.startProcesses();
    await stage.check();
    expect(stage.processes.map(({ stderr }) => stderr).join()).not.toContain('the log has a gap');
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});

describe('Galera nodes that number their own GTIDs', { timeout: 120_000 }, () => {
  const nodes = twoNodes({}, {});

  test('doctor warns, and without a history a move stops the pipeline until it is back', async () => {
    await using app = await InitProject.create(nodes.a);
    expect((await app.command('doctor')).stdout).toMatch(/wsrep_gtid_mode OFF/);
    await app.deliver(1);
    await logLocally(nodes.b, 50);
    await app.insert(2);
    const saved = await savedOffset(app);

    app.server = nodes.b;
    await app.start();
    const error = await app.failure('MYSQL_NODE_CHANGED');
    expect((await recovery(app)).gapOf(error)).toBe('lost');
    expect(await (await recovery(app)).relate?.(saved)).toEqual({ kind: 'unrelated' });
    expect(await app.heldBack()).toContain('MYSQL_NODE_CHANGED');

    // Earlier releases saved nothing about the cluster.
    const { galera: _cluster, galeraGtids: _gtids, ...released } = saved.identity;
    await app.changeOffset({ identity: released });
    await app.start();
    await app.failure('MYSQL_NODE_CHANGED');

    app.server = nodes.a;
    await app.start();
    await app.delivered(1, 2);
  });

  test('a file of the same name is told apart although it has no creation time', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    await logLocally(nodes.a, 5);
    const { identity, watermark } = await savedOffset(app);
    expect(watermark).toMatch(/\.\d+:\d+:0;/);
    // As read from a node with the same name, on which the transaction has another place.
    const elsewhere = {
      identity: { ...identity, readTo: '' },
      watermark: watermark.replace(/:\d+:0;/, ':4:0;'),
    };
    await app.changeOffset(elsewhere);
    await app.start();
    await app.failure('MYSQL_NODE_CHANGED');
  });

  test('an offset of another cluster is not given up automatically', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    await app.changeOffset({ identity: { ...(await savedOffset(app)).identity, galera: 'another' } });
    app.server = nodes.b;
    await app.start();
    expect((await recovery(app)).gapOf(await app.failure('MYSQL_OFFSET_FOREIGN'))).toBe('unusable');
  });

  test('a new log begins behind everything that a lagging node has yet to apply', async () => {
    await using app = await InitProject.create(nodes.a);
    await applied(nodes.b);
    app.server = nodes.b;
    await whileLagging(nodes.b, async () => {
      await app.insert(1);
      const { watermark } = await (await recovery(app)).restart();
      await applied(nodes.b);
      const state = await app.source.inspect(app.request);
      expect(state.compare(watermark, state.head)).toBe(0);
    });
  });

  test('a node that has rejoined by state transfer has another log', async () => {
    await using app = await InitProject.create(nodes.a);
    await applied(nodes.b);
    app.server = nodes.b;
    // The restart gives its file the name that the first file after the transfer will have.
    await nodes.b.restart();
    await app.deliver(1);
    await rejoin(nodes.b, () => app.insert(2));
    await logLocally(nodes.b, 100);
    await app.start();
    await app.failure('MYSQL_NODE_CHANGED');
  });

  test('a node keeps its log through a purge, and under another server_uid', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    const saved = await savedOffset(app);
    const renamed = JSON.stringify(saved).replaceAll(saved.identity['server'] ?? '', 'former');
    await app.changeOffset(JSON.parse(renamed) as Offset);
    await app.deliver(2);
    await purge(app);
    await app.deliver(3);
  });
});

describe('Galera nodes that share GTIDs', { timeout: 120_000 }, () => {
  const nodes = twoNodes(sharedGtids(1), sharedGtids(2));

  test('a lagging node is waited for, and the move is unproven', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    await applied(nodes.b);
    await whileLagging(nodes.b, async () => {
      await app.deliver(2);
      expect(await (await recovery(app)).isUnproven?.(await savedOffset(app))).toBe(false);
      await app.insert(3);
      app.server = nodes.b;
      expect(await (await recovery(app)).isUnproven?.(await savedOffset(app))).toBe(true);
      await app.start();
    });
    await app.delivered(1, 2, 3);
  });

  test('a restart continues after a move without new events', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    await applied(nodes.b);
    app.server = nodes.b;
    await app.start();
    await app.stop();
    await app.deliver(2);
    await app.deliver(3);
  });

  test('an offset that was saved with wsrep_gtid_mode off is not continued', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    await app.changeOffset({ identity: { ...(await savedOffset(app)).identity, galeraGtids: 'own' } });
    app.server = nodes.b;
    await app.start();
    await app.failure('MYSQL_NODE_CHANGED');
  });
});

describe('a Galera node without log_slave_updates', { timeout: 120_000 }, () => {
  const nodes = twoNodes({}, { 'log-slave-updates': 'OFF' });

  test('delivers its own writes, with a warning', async () => {
    await using app = await InitProject.create(nodes.b);
    await app.deliver(1);
    expect(app.log.has('log_slave_updates')).toBe(true);
    expect((await app.command('doctor')).stdout).toMatch(/other Galera nodes/);
  });

  test('is refused after a move', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    app.server = nodes.b;
    await app.start();
    await app.failure('MYSQL_NOT_LOGGED');
  });
});
