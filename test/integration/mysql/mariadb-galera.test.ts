import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Offset, StrandlineError } from '@strandline/core';
import { withConnection, type MysqlServer } from '@strandline/servers';
import { testDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters } from 'strandline';
import { describe, expect, test } from 'vitest';
import {
  applied,
  logLocally,
  recovery,
  savedOffset,
  twoNodes,
  whileLagging,
} from '../shared/galera-nodes.js';
import { InitProject } from '../shared/mysql-init-project.js';
import { purge, sharedGtids } from '../shared/mysql-topology.js';

async function rejoin(node: MysqlServer, meanwhile: () => Promise<void>): Promise<void> {
  await node.stop();
  rmSync(path.join(node.dataDirectory ?? '', 'grastate.dat'));
  await meanwhile();
  await startNode(node);
}

async function startNode(node: MysqlServer): Promise<void> {
  await node.start();
  // It accepts logins before it has joined, and refuses writes until then.
  await withConnection(node.url, (connection) =>
    waitUntil('the node has joined', async () => {
      const [rows] = await connection.query("show global status like 'wsrep_ready'");
      return JSON.stringify(rows).includes('"ON"');
    }),
  );
}

// `clusters-galera` has the nodes that share GTIDs, and the deployments that repair a move.
describe('Galera nodes that number their own GTIDs', { timeout: 120_000 }, () => {
  const nodes = twoNodes({}, {});

  test('doctor warns, and without onGap a move stops the pipeline until it is back', async () => {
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
    const { readTo: _readTo, ...unmarked } = identity;
    const elsewhere = {
      identity: unmarked,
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
    await app.failure('PIPELINE_IDENTITY');
    const { watermark: after, identity } = await savedOffset(app);
    const reading = app.source.reader({ ...app.request, from: { after, identity } });
    const error = (await reading.catch((thrown: unknown) => thrown)) as StrandlineError;
    const own = await app.source.recovery?.(app.request);
    expect([error.code, own?.gapOf(error)]).toEqual(['MYSQL_OFFSET_FOREIGN', 'unusable']);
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

describe('a Galera node without log_slave_updates', { timeout: 120_000 }, () => {
  const nodes = twoNodes({}, { 'log-slave-updates': 'OFF' });

  test('is refused by a first start, and fails doctor', async () => {
    await using app = await InitProject.createUnfinished(nodes.b);
    await app.start();
    expect((await app.failure('MYSQL_NOT_LOGGED')).message).toMatch(
      /Galera node with log_slave_updates = OFF/,
    );
    expect((await app.command('doctor')).stdout).toMatch(/fail.*other Galera nodes/i);
  });

  test('is refused after a move', async () => {
    await using app = await InitProject.create(nodes.a);
    await app.deliver(1);
    app.server = nodes.b;
    await app.start();
    await app.failure('MYSQL_NOT_LOGGED');
  });
});

describe.each(['in the cluster', 'elsewhere'])(
  'a Galera cluster that is bootstrapped from an outdated node, with the SQL store %s',
  { timeout: 120_000 },
  (store) => {
    const nodes = twoNodes(sharedGtids(1), sharedGtids(2));

    test('skips no row that has taken the GTID of a lost commit', async () => {
      await using elsewhere = await testDatabase();
      await using app = await InitProject.create(nodes.a);
      if (store === 'elsewhere') app.store = () => deadLetters({ postgres: { url: elsewhere.url } });
      await app.deliver(1);
      await applied(nodes.b);
      await nodes.a.stop();
      app.server = app.primary = nodes.b;
      await app.deliver(2);
      await nodes.b.stop();

      const state = path.join(nodes.a.dataDirectory ?? '', 'grastate.dat');
      writeFileSync(
        state,
        readFileSync(state, 'utf8').replace('safe_to_bootstrap: 0', 'safe_to_bootstrap: 1'),
      );
      await startNode(nodes.a);
      app.server = app.primary = nodes.a;
      await app.insert(3);
      // The cluster counts on, past the GTID of the offset.
      const notes = Array.from({ length: 200 }, () => 'insert into notes values ()');
      await app.sql('create table notes (id serial)', ...notes);
      await app.insert(4);
      await app.start();
      // A store in the cluster has gone back with it, and the pipeline resumes from its checkpoint. Any other store
      // still has the record of row 2, whose absence leaves a doubt.
      if (store === 'elsewhere') await app.repair(await app.failure('PIPELINE_LOG_INCOMPLETE'), 5);
      await app.delivered(1, 2, 3, 4);
    });
  },
);
