import { startHaproxy, type LocalBroker } from '@strandline/servers';
import { FailoverStage, PatroniPair, TcpProxy, runSql, waitUntil, watchFor } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover } from '../shared/failover-checks.js';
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
    await recover(stage, () => servers.switchOver(stage).then(untilOnlyPrimaryIsUp));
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

describe('on Postgres 16 under Patroni in strict synchronous mode', { timeout: 300_000 }, () => {
  const IS_ANY = "select where current_setting('synchronous_standby_names') = '*'";
  const VERSIONS = 'select sum(version) from orders';

  beforeAll(async () => {
    servers = await PatroniPair.start('16', {
      ...patroniConfig('ignore_slots'),
      synchronous_mode_strict: true,
    });
    await servers.untilReady();
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(servers.primary);
    return () => stage[Symbol.asyncDispose]();
  });

  /** Without its only standby, Patroni lets any replication connection acknowledge commits, including the pipeline's. */
  async function loseStandby(milliseconds: number): Promise<void> {
    await servers.untilReady();
    await servers.standby.kill();
    await stage.until('any standby is synchronous', async () => (await stage.sql(IS_ANY)).length > 0);
    const visible = await stage.sql(VERSIONS);
    let isAcknowledged = false;
    const commit = async (): Promise<void> => {
      await stage.sql("select pg_logical_emit_message(true, 'other', '')");
      isAcknowledged = true;
    };
    const watch = async (): Promise<void> => {
      try {
        await watchFor(milliseconds, 'no commit is acknowledged', () => !isAcknowledged);
        // Nor does the application get further.
        expect(await stage.sql(VERSIONS)).toEqual(visible);
      } finally {
        await servers.standby.start();
      }
    };
    await Promise.all([commit(), watch()]);
  }

  test('the pipeline acknowledges no commit while the standby is down, and continues afterwards', async () => {
    // Longer than the store's timeout of 10 s, after which the pipeline reconnects.
    expect(await recover(stage, () => loseStandby(15_000))).toBe(0);
  });

  test('a crash of the primary, which leaves the new one without a standby, needs no command', async () => {
    await recover(stage, () => servers.failOver(stage));
  });

  test('the parked and the held key then get all their events', () => stage.finish());

  // So far the held key and the waiting checkpoints have kept the pipeline from confirming anything.
  test('nor does a pipeline that has caught up, and whose checkpoints wait for no standby', async () => {
    await stage.sql(`alter role ${new URL(stage.project.roleUrl).username} set synchronous_commit = local`);
    await stage.stopProcesses();
    await stage.startProcesses();
    const repairs = await recover(stage, async () => {
      // An idle pipeline confirms the log every 20 s.
      await loseStandby(30_000);
      stage.writer.start();
    });
    expect(repairs).toBe(0);
  });
});
