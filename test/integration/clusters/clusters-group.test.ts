import { FailoverStage, GroupMembers, TcpProxy, runSql } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover } from '../shared/failover-checks.js';

let group: GroupMembers;
let stage: FailoverStage;

beforeAll(async () => {
  group = await GroupMembers.start();
  return () => group[Symbol.asyncDispose]();
}, 300_000);

// The tests of a group run one after another on one deployment.
describe('on the primary of Group Replication', { timeout: 300_000 }, () => {
  beforeAll(async () => {
    stage = await FailoverStage.start(group.primary);
    return async () => {
      await stage[Symbol.asyncDispose]();
      // The next deployment uses the same names.
      const users = `drop user shop, ${new URL(stage.project.roleUrl).username}`;
      await runSql(group.primary.url, 'drop database shop', 'drop database strandline_shop', users);
      await group.untilReady();
    };
  });

  test('a switchover needs no command', async () => {
    expect(await recover(stage, () => group.switchOver(stage))).toBe(0);
  });

  test('a crash of the primary needs no command', async () => {
    expect(await recover(stage, () => group.failOver(stage))).toBe(0);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});

describe('on a secondary of Group Replication, with the store on the primary', { timeout: 300_000 }, () => {
  let readers: TcpProxy;

  beforeAll(async () => {
    readers = await TcpProxy.start(group.secondaries[0].url);
    return () => readers[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(group.primary, {
      // As the MySQL guide says for a replica.
      async configure(project) {
        project.route('source', readers);
        await group.untilReady();
        await project.succeed('offsets', 'set', 'now', '--yes');
      },
    });
    return () => stage[Symbol.asyncDispose]();
  });

  test('a member that leaves is reported, and the pipeline follows its address to another', async () => {
    const [leaving, remaining] = group.secondaries;
    const isReported = async (): Promise<boolean> => (await stage.status()).includes('SOURCE_READ_ONLY');
    const repairs = await recover(stage, async () => {
      await runSql(leaving.url, 'stop group_replication');
      await stage.until('status reports SOURCE_READ_ONLY', isReported);
      readers.redirect(remaining.url);
    });
    expect(repairs).toBe(0);
    await stage.until('the problem has ended', async () => !(await isReported()));
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
