import { startHaproxy, type LocalBroker } from '@strandline/servers';
import { FailoverStage, PatroniPair, TcpProxy, runSql, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { logged, recover } from '../shared/failover-checks.js';
import { patroniConfig } from '../shared/runbook.js';

let servers: PatroniPair;
let stage: FailoverStage;

// The tests of a group run one after another on one deployment.
describe('on Postgres 18 under Patroni, behind HAProxy', { timeout: 300_000 }, () => {
  let haproxy: LocalBroker;
  /** It leads to HAProxy, unless a test keeps it on one node. */
  let storeAddress: TcpProxy;

  beforeAll(async () => {
    servers = await PatroniPair.start('18', patroniConfig('ignore_slots'));
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    haproxy = await startHaproxy({ backends: [servers.primary, servers.standby], balance: 'roundrobin' });
    storeAddress = await TcpProxy.start(haproxy.url);
    return () => Promise.all([storeAddress, haproxy].map((part) => part[Symbol.asyncDispose]()));
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(servers.primary, {
      async configure(project) {
        project.route('source', haproxy);
        project.route('inbox', haproxy);
        project.route('store', storeAddress);
        await untilOnlyPrimaryIsUp();
      },
    });
    return () => stage[Symbol.asyncDispose]();
  });

  /** HAProxy takes its backends in turn, so several connections in a row show that the standby is out. */
  async function untilOnlyPrimaryIsUp(): Promise<void> {
    let streak = 0;
    const isSettled = async (): Promise<boolean> => {
      const rows = await runSql(haproxy.url, 'select where not pg_is_in_recovery()').catch(() => []);
      streak = rows.length > 0 ? streak + 1 : 0;
      return streak === 8;
    };
    await waitUntil('HAProxy leads only to the primary', isSettled, { deadlineMs: 60_000, everyMs: 100 });
  }

  test('a switchover needs no command', async () => {
    const repairs = await recover(stage, () => servers.switchOver(stage).then(untilOnlyPrimaryIsUp));
    // HAProxy leads to both nodes for some seconds, which can interrupt a repair.
    expect(repairs).toBeGreaterThan(0);
    expect(JSON.stringify(logged(stage.processes, 'the log has a gap'))).not.toContain('was copied');
  });

  test('nor does one after which the address of the store stays with the demoted node', async () => {
    const complaints = (): number =>
      stage.processes.flatMap(({ stderr }) => stderr.match(/leads to a standby/g) ?? []).length;
    const before = complaints();
    await recover(stage, async () => {
      storeAddress.redirect(servers.primary.url);
      await servers.switchOver(stage);
      await servers.untilReady();
      await untilOnlyPrimaryIsUp();
      const { accepted } = storeAddress;
      await stage.until(
        'the store has tried the standby again and again',
        () => storeAddress.accepted > accepted + 10,
      );
      storeAddress.redirect(haproxy.url);
      expect(complaints()).toBeGreaterThan(before);
    });
  });

  test('a crash of the primary needs no command', async () => {
    await recover(stage, () => servers.failOver(stage).then(untilOnlyPrimaryIsUp));
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
