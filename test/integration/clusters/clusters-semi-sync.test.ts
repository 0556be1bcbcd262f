import { FailoverStage, MysqlChain, runSql, watchFor } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover } from '../shared/failover-checks.js';

/** The sessions whose commit is in the binlog, and waits for the replica. */
const WAITING = "select 1 from information_schema.processlist where state like 'Waiting for semi-sync ACK%'";

// The tests of a group run one after another on one deployment.
describe.each(['mysql', 'mariadb'] as const)('on semi-synchronous %s', { timeout: 300_000 }, (kind) => {
  let servers: MysqlChain;
  let stage: FailoverStage;

  beforeAll(async () => {
    servers = await MysqlChain.start(kind, 2);
    await servers.enableSemiSync();
    return () => servers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(servers.primary);
    return () => stage[Symbol.asyncDispose]();
  });

  test('a switchover needs no command', async () => {
    expect(await recover(stage, () => servers.switchOver(stage))).toBe(0);
  });

  test('a crash that loses unacknowledged commits needs no command', async () => {
    const crash = (): Promise<void> =>
      servers.failOver(stage, async (replica) => {
        await runSql(replica.url, 'stop replica io_thread');
        const isWaiting = async (): Promise<boolean> => (await stage.sql(WAITING)).length > 0;
        await stage.until('a commit waits', isWaiting);
        // The pipeline gets time to read what the crash will discard, and must not count as a replica meanwhile.
        await watchFor(2_000, 'the commit waits', isWaiting);
      });
    expect(await recover(stage, crash)).toBe(0);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
