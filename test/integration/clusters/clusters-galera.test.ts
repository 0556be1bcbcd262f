import { startGalera, startHaproxy, type LocalBroker, type MysqlServer } from '@strandline/servers';
import { FailoverStage, runSql } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { logged, recover } from '../shared/failover-checks.js';
import {
  applied,
  logLocally,
  recovery,
  savedOffset,
  twoNodes,
  whileLagging,
} from '../shared/galera-nodes.js';
import { InitProject } from '../shared/mysql-init-project.js';
import { sharedGtids } from '../shared/mysql-topology.js';

// The tests of a group run one after another on one deployment.
let stage: FailoverStage;

async function deploy(server: Pick<MysqlServer, 'url'>): Promise<() => Promise<void>> {
  stage = await FailoverStage.start(server, {
    prepare: async ({ project }) => {
      await project.succeed('bookmark', 'create', 'first');
    },
  });
  return () => stage[Symbol.asyncDispose]();
}

/** The pipeline is cut off for some events, and then reaches the other node. The application moves first. */
async function move(to: Pick<MysqlServer, 'url'>): Promise<void> {
  stage.address.cut();
  await stage.untilWritten();
  await stage.writer.stop();
  await applied(to);
  stage.moveTo(to);
  stage.writer.start();
  await stage.untilWritten();
  stage.address.mend();
}

/** The last tests of both deployments, which begin with the pipeline on node `a`. */
function testDivergedLogs(nodes: { a: MysqlServer; b: MysqlServer }): void {
  test('a move after transactions that only one node has logged needs no command', async () => {
    await logLocally(nodes.a, 5);
    await stage.check();
    expect(await recover(stage, () => move(nodes.b))).toBe(1);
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
}

describe('on two Galera nodes that number their own GTIDs', { timeout: 300_000 }, () => {
  const nodes = twoNodes({ 'server-id': '1' }, { 'server-id': '1' });

  beforeAll(async () => {
    await logLocally(nodes.a, 100);
    return deploy(nodes.a);
  }, 300_000);

  test('a move to a node with lower numbers needs no command', async () => {
    expect(await recover(stage, () => move(nodes.b))).toBe(1);
  });

  test('nor does the move back', async () => {
    expect(await recover(stage, () => move(nodes.a))).toBe(1);
  });

  testDivergedLogs(nodes);
});

describe('on three Galera nodes that share GTIDs and a server id', { timeout: 300_000 }, () => {
  /** HAProxy prefers `a`, and falls back to `b`. */
  const nodes = {} as { a: MysqlServer; b: MysqlServer };
  let backends: [MysqlServer, MysqlServer, MysqlServer];
  let haproxy: LocalBroker;

  beforeAll(async () => {
    const cluster = await startGalera([1, 2, 3].map(sharedGtids));
    // The founder cannot be restarted, so it comes last.
    backends = cluster.nodes.toReversed() as typeof backends;
    [nodes.a, nodes.b] = backends;
    haproxy = await startHaproxy({ backends, balance: 'first' });
    return () => Promise.all([haproxy, cluster].map((part) => part[Symbol.asyncDispose]()));
  }, 300_000);

  describe('without onGap', () => {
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
      // If no row were missing, the table would vouch for the move.
      await app.insert(2);
      await applied(nodes.b);
      app.server = nodes.b;
      await app.start();
      await app.failure('MYSQL_NODE_CHANGED');
    });
  });

  // The application connects through HAProxy too.
  describe('behind HAProxy', () => {
    beforeAll(() => deploy(haproxy), 300_000);

    async function untilAddressLeadsTo({ port }: MysqlServer): Promise<void> {
      const reached = `select 1 from shop.orders where @@port = ${String(port)}`;
      await stage.until(
        'HAProxy has moved',
        async () => (await runSql(haproxy.url, reached).catch(() => [])).length > 0,
      );
    }

    test('a move to another node and back needs no repair', async () => {
      for (const to of [nodes.b, haproxy]) expect(await recover(stage, () => move(to))).toBe(0);
    });

    test('a crash of the node in use needs no command', async () => {
      await recover(stage, async () => {
        await nodes.a.kill();
        await untilAddressLeadsTo(nodes.b);
      });
    });

    test('nor does its return, which leaves the open connections on another node', async () => {
      await recover(stage, async () => {
        const sessions = (): number => logged(stage.processes, 'running').length;
        const before = sessions();
        await nodes.a.start();
        await untilAddressLeadsTo(nodes.a);
        // A state transfer replaces the node's binlog, so verify reports a gap there until the pipeline has repaired it.
        await stage.until('the pipeline has followed', () => sessions() > before);
      });
    });

    test('an address that is balanced over the nodes is reported, and needs no command once it is corrected', async () => {
      await using balancer = await startHaproxy({ backends, balance: 'roundrobin' });
      const leadTo = ({ url }: LocalBroker): void => {
        stage.address.cut();
        stage.address.redirect(url);
        stage.address.mend();
      };
      await recover(stage, async () => {
        leadTo(balancer);
        try {
          await stage.until('status names the cause', async () => /balanced/i.test(await stage.status()));
        } finally {
          leadTo(haproxy);
        }
      });
    });

    testDivergedLogs(nodes);
  });
});
