import { FailoverStage, PostgresChain, runSql, type StageOptions } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover, recoverFromLostCommits } from '../shared/failover-checks.js';
import { runbookCommands } from '../shared/runbook.js';

let servers: PostgresChain;
let stage: FailoverStage;

/** The tests of a group run one after another on one deployment, which has two standbys. */
function deploy(version: string, options?: StageOptions): void {
  beforeAll(async () => {
    servers = await PostgresChain.start(version, 2);
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(servers.primary, options);
    return () => stage[Symbol.asyncDispose]();
  });
}

const statementsOf = (heading: string): string[] =>
  runbookCommands('failover', heading).map(({ text }) => text);

test('the runbook asks for no command after the events that the pipeline recovers from', () => {
  expect(runbookCommands('failover', 'Automatic recovery')).toEqual([]);
});

describe('on Postgres 16', { timeout: 300_000 }, () => {
  deploy('16');

  test('a flushed Redis needs no command', async () => {
    expect(await recover(stage, () => stage.flushRedis())).toBe(0);
  });

  test('an invalidated slot needs no command', async () => {
    expect(await recover(stage, () => servers.invalidateSlot(stage))).toBe(1);
  });

  test('a failover needs no command', async () => {
    expect(await recover(stage, () => servers.failOver(stage))).toBe(1);
  });

  test('a failover that loses handled commits lists them, and needs a repair and an acceptance', async () => {
    await recoverFromLostCommits(stage, servers, 'PG_TIMELINE');
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});

describe('on Postgres 17', { timeout: 300_000 }, () => {
  deploy('17', {
    async prepare(starting) {
      await runSql(servers.primary.url, ...statementsOf('Slot synchronization on the primary'));
      await runSql(servers.standby.url, ...statementsOf('Slot synchronization on the standby'));
      await servers.untilSlotIsSynchronized(starting);
    },
  });

  test('a failover that is prepared as the runbook says needs no command and no repair', async () => {
    expect(await recover(stage, () => servers.failOver(stage))).toBe(0);
  });

  test('a failover without slot synchronization needs no command', async () => {
    expect(await recover(stage, () => servers.failOver(stage))).toBe(1);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
