import { startGalera, startHaproxy, type LocalBroker, type MysqlServer } from '@strandline/servers';
import { FailoverStage, runSql } from '@strandline/test-kit';
import { beforeAll, describe, test } from 'vitest';
import { logged, recover } from '../shared/failover-checks.js';
import { sharedGtids } from '../shared/mysql-topology.js';

// The tests of a group run one after another on one deployment. The application connects through HAProxy too.
describe('on three Galera nodes behind HAProxy', { timeout: 300_000 }, () => {
  let backends: [MysqlServer, MysqlServer, MysqlServer];
  let preferred: MysqlServer;
  let fallback: MysqlServer;
  let haproxy: LocalBroker;
  let stage: FailoverStage;

  beforeAll(async () => {
    const cluster = await startGalera([1, 2, 3].map(sharedGtids));
    // The founder cannot be restarted, so it comes last.
    backends = cluster.nodes.toReversed() as typeof backends;
    [preferred, fallback] = backends;
    haproxy = await startHaproxy({ backends, balance: 'first' });
    return () => Promise.all([haproxy, cluster].map((part) => part[Symbol.asyncDispose]()));
  }, 300_000);
  beforeAll(async () => {
    stage = await FailoverStage.start(haproxy);
    return () => stage[Symbol.asyncDispose]();
  });

  async function untilAddressLeadsTo({ port }: MysqlServer): Promise<void> {
    const reached = `select 1 from shop.orders where @@port = ${String(port)}`;
    await stage.until(
      'HAProxy has moved',
      async () => (await runSql(haproxy.url, reached).catch(() => [])).length > 0,
    );
  }

  test('a crash of the node in use needs no command', async () => {
    await recover(stage, async () => {
      await preferred.kill();
      await untilAddressLeadsTo(fallback);
    });
  });

  test('nor does its return, which leaves the open connections on another node', async () => {
    await recover(stage, async () => {
      const sessions = (): number => logged(stage.processes, 'running').length;
      const before = sessions();
      await preferred.start();
      await untilAddressLeadsTo(preferred);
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

  test('the parked and the held key then get all their events', () => stage.finish());
});
