import { FailoverStage, PatroniPair, watchFor } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { logged, recover, recoverFromLostCommits } from '../shared/failover-checks.js';
import { filler } from '../shared/postgres-cluster.js';
import { connect } from '../shared/postgres-deployment.js';
import { patroniConfig } from '../shared/runbook.js';

const SLOT = "from pg_replication_slots where slot_name = 'strandline_shop__shop'";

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

/** The tests of a group run one after another on one deployment. */
function deploy(version: string, { isPermanent }: { isPermanent: boolean }): void {
  beforeAll(async () => {
    servers = await PatroniPair.start(version, patroniConfig('ignore_slots'));
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    if (isPermanent) await deployWithBusySlot();
    else stage = await FailoverStage.start(servers.primary);
    return () => stage[Symbol.asyncDispose]();
  });
}

async function crashWithLaggingStandby(): Promise<void> {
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
}

async function crashWhilePlanning(): Promise<void> {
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
}

describe.each(['16', '18'])('on Postgres %s with a permanent slot', { timeout: 300_000 }, (version) => {
  deploy(version, { isPermanent: true });

  test('a switchover needs no command', async () => {
    expect(await recover(stage, () => servers.switchOver(stage))).toBe(1);
    const problems = logged(stage.processes, 'the log has a gap').map(({ problem }) => problem);
    // From version 17 the pipeline creates a failover slot, which Patroni does not copy.
    expect(problems.join().includes('was copied')).toBe(version === '16');
  });

  test('a crash needs no command if the standby lags, but has every handled commit', crashWithLaggingStandby);

  // On 18 a repair's new slot is not copied, as in the group below. Timelines are compared alike on every version.
  if (version === '16') {
    test('a crash while a repair is planned needs no command', crashWhilePlanning);

    test('a crash that loses handled commits lists them, and needs a repair and an acceptance', async () => {
      await recoverFromLostCommits(stage, servers, 'PG_TIMELINE');
    });
  }

  test('the parked and the held key then get all their events', () => stage.finish());
});

// `clusters-patroni` has a plain switchover and a plain crash without a permanent slot, on Postgres 18.
describe('on Postgres 16 without a permanent slot', { timeout: 300_000 }, () => {
  deploy('16', { isPermanent: false });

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

  test('a crash needs no command if the standby lags, but has every handled commit', crashWithLaggingStandby);

  test('a crash while a repair is planned needs no command', crashWhilePlanning);

  describe('in strict synchronous mode', () => {
    const IS_ANY = "select where current_setting('synchronous_standby_names') = '*'";
    const VERSIONS = 'select sum(version) from orders';

    beforeAll(() => servers.configure({ synchronous_mode_strict: true }));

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
});
