import { FailoverStage, MysqlChain } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover, recoverFromLostCommits } from '../shared/failover-checks.js';

// The tests of a group run one after another on one deployment.
describe.each(['mysql', 'mariadb'] as const)('on %s', { timeout: 300_000 }, (kind) => {
  let servers: MysqlChain;
  let stage: FailoverStage;

  beforeAll(async () => {
    servers = await MysqlChain.start(kind, 2);
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(servers.primary);
    return () => stage[Symbol.asyncDispose]();
  });

  // `follow-primary` has a switchover on MariaDB.
  if (kind === 'mysql') {
    test('a flushed Redis needs no command', async () => {
      expect(await recover(stage, () => stage.flushRedis())).toBe(0);
    });

    test('a switchover needs no command', async () => {
      expect(await recover(stage, () => servers.switchOver(stage))).toBe(0);
    });
  }

  test('a crash of the primary needs no command', async () => {
    expect(await recover(stage, () => servers.failOver(stage))).toBe(0);
  });

  // It needs one more server, and MariaDB's is the cheaper one. `mysql-failover-source` covers the stop on both.
  if (kind === 'mariadb')
    test('a failover that loses handled commits lists them, and needs a repair and an acceptance', async () => {
      await recoverFromLostCommits(stage, servers, 'MYSQL_POSITION_AHEAD');
    });

  test('a purged binlog needs no command', async () => {
    expect(await recover(stage, () => servers.purgeBinlog(stage))).toBe(1);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
