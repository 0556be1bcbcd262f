import { FailoverStage, PatroniPair } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { logged, recover, recoverFromLostCommits } from '../shared/failover-checks.js';
import { filler } from '../shared/postgres-cluster.js';
import { connect } from '../shared/postgres-deployment.js';
import { patroniConfig } from '../shared/runbook.js';

const SLOT = "from pg_replication_slots where slot_name = 'strandline_shop'";

let servers: PatroniPair;
let stage: FailoverStage;

/** A session of the superuser on the current primary, with a transaction that stays open after this statement. */
async function begin(statement: string): Promise<AsyncDisposable> {
  const client = await connect(Object.assign(new URL(servers.primary.url), { pathname: 'shop' }).href);
  await client.query(`begin; ${statement}`);
  return client;
}

async function untilRow(what: string, ...statements: string[]): Promise<void> {
  await stage.until(what, async () => (await stage.sql(...statements)).length > 0);
}

/**
 * Has Patroni copy the slot as it would on a busy server: a transaction is running at its restart_lsn. That transaction
 * stays open until the held key has pinned the slot, so the copy omits the first events of that key.
 */
async function deployWithBusySlot(): Promise<void> {
  let busy: AsyncDisposable | undefined;
  await FailoverStage.start(servers.primary, {
    async prepare(starting) {
      stage = starting;
      busy = await begin('select pg_current_xact_id()');
      const [began] = await stage.sql('select pg_current_wal_insert_lsn() as lsn');
      const moved = `select ${SLOT} and restart_lsn > '${String(began?.['lsn'])}'`;
      // Under synchronous replication the slot waits for the open transaction. Patroni may restore the setting at any time.
      const asynchronous = ["alter system set synchronous_standby_names = ''", 'select pg_reload_conf()'];
      const writes = ['select pg_log_standby_snapshot()', filler(4)];
      await untilRow('restart_lsn has moved', ...asynchronous, ...writes, moved);
      await stage.sql('alter system reset synchronous_standby_names', 'select pg_reload_conf()');
      await servers.configure(patroniConfig('slots'));
    },
  });
  await busy?.[Symbol.asyncDispose]();
}

/** Drops the slot while the pipeline is cut off and the application writes. Resolves when a process has logged this. */
async function loseSlotUntil(message: string): Promise<void> {
  const before = logged(stage.processes, message).length;
  stage.address.cut();
  await untilRow('the slot is dropped', `select pg_drop_replication_slot(slot_name) ${SLOT} and not active`);
  await stage.untilWritten();
  stage.address.mend();
  await stage.until(`a process logs "${message}"`, () => logged(stage.processes, message).length > before);
}

describe.each([
  ['16', 'with'],
  ['16', 'without'],
  ['18', 'with'],
  ['18', 'without'],
])('on Postgres %s %s a permanent slot', { timeout: 300_000 }, (version, choice) => {
  const isPermanent = choice === 'with';

  // The tests of a group run one after another on one deployment.
  beforeAll(async () => {
    servers = await PatroniPair.start(version, patroniConfig('ignore_slots'));
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    if (isPermanent) await deployWithBusySlot();
    else stage = await FailoverStage.start(servers.primary);
    return () => stage[Symbol.asyncDispose]();
  });

  test('a switchover needs no command', async () => {
    expect(await recover(stage, () => servers.switchOver(stage))).toBe(1);
    const problems = logged(stage.processes, 'the log has a gap').map(({ problem }) => problem);
    // From version 17 the pipeline creates a failover slot, which Patroni does not copy.
    expect(problems.join().includes('was copied')).toBe(isPermanent && version === '16');
  });

  test('a crash needs no command if the standby lags, but has every handled commit', async () => {
    // Whether it takes a repair depends on the slot that the standby happens to have: a copy, or its own from before.
    await recover(stage, async () => {
      stage.address.cut();
      await stage.untilWritten();
      await servers.failOverLosing(stage, async () => {
        await stage.sql('create table lost ()');
        await stage.untilWritten();
      });
      stage.address.mend();
    });
    expect(await stage.sql("select from pg_class where relname = 'lost'")).toEqual([]);
  });

  test('a crash while a repair is planned needs no command', async () => {
    await recover(stage, async () => {
      const planned = logged(stage.processes, 'repairing the gap').length;
      // The delay leaves time to stop the repair between its new slot and its plan.
      stage.address.delay(10);
      await loseSlotUntil('the log has a gap');
      await untilRow('there is a new slot', `select ${SLOT}`);
      stage.address.freezeNewOnes();
      stage.address.freeze();
      stage.address.delay(0);
      await servers.failOver(stage);
      expect(logged(stage.processes, 'repairing the gap')).toHaveLength(planned);
      stage.address.unfreeze();
    });
  });

  // Each group has only one of these two, to keep the suite short.
  if (isPermanent) {
    test('a crash that loses handled commits lists them, and needs one command', async () => {
      await recoverFromLostCommits(stage, servers, 'PG_TIMELINE');
    });
  } else {
    test('a switchover while a repair delivers its rows needs no command', async () => {
      const repairs = await recover(stage, async () => {
        // A handler that already waited for the lock would keep a new slot from being created.
        stage.address.cut();
        await using _lock = await begin('lock table effects in share mode');
        await loseSlotUntil('delivering missing rows');
        await untilRow(
          'a handler waits',
          "select from pg_locks where relation = 'effects'::regclass and not granted",
        );
        await servers.switchOver(stage);
      });
      expect(repairs).toBeGreaterThan(0);
    });
  }

  test('the parked and the held key then get all their events', () => stage.finish());
});
