import { startMysqlGroup, type MysqlGroup, type MysqlServer } from '@strandline/servers';
import { waitUntil } from '../wait-until.js';
import type { FailoverStage } from './failover-stage.js';
import { runSql } from './sql-session.js';

/** The group expels a silent member after about 10 s. */
const GROUP_WAIT = { deadlineMs: 90_000, everyMs: 100 };

/** Three MySQL servers under Group Replication. The stage's address follows the primary, as a DNS name does. */
export class GroupMembers implements AsyncDisposable {
  primary: MysqlServer;
  readonly #group: MysqlGroup;

  private constructor(group: MysqlGroup) {
    this.#group = group;
    [this.primary] = group.members;
  }

  static async start(): Promise<GroupMembers> {
    return new GroupMembers(await startMysqlGroup());
  }

  get secondaries(): [MysqlServer, MysqlServer] {
    return this.#group.members.filter((member) => member !== this.primary) as [MysqlServer, MysqlServer];
  }

  /** Resolves when all three members are online, and have applied every earlier commit. */
  async untilReady(): Promise<void> {
    const online = "select 1 from performance_schema.replication_group_members where member_state = 'ONLINE'";
    const isComplete = async (): Promise<boolean> => (await runSql(this.primary.url, online)).length === 3;
    await waitUntil('all members are online', isComplete, GROUP_WAIT);
    for (const { url } of this.secondaries)
      await runSql(url, "set group_replication_consistency = 'BEFORE'", 'select count(*) from mysql.db');
  }

  /** The former primary stays in the group, read-only and with its connections open. */
  async switchOver(stage: FailoverStage): Promise<void> {
    await this.untilReady();
    await runSql(this.secondaries[0].url, 'select group_replication_set_as_primary(@@server_uuid)');
    await this.#follow(stage);
  }

  /** Kills the primary, and has it rejoin once the others have elected a new one. */
  async failOver(stage: FailoverStage): Promise<void> {
    await this.untilReady();
    const crashed = this.primary;
    await crashed.kill();
    await this.#follow(stage);
    await crashed.start();
    await this.#group.join(crashed);
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#group[Symbol.asyncDispose]();
  }

  async #follow(stage: FailoverStage): Promise<void> {
    const findWritable = async (): Promise<MysqlServer | undefined> => {
      for (const member of this.secondaries)
        if ((await runSql(member.url, 'select 1 where not @@read_only')).length > 0) return member;
      return undefined;
    };
    this.primary = await waitUntil('a secondary is the primary', findWritable, GROUP_WAIT);
    stage.moveTo(this.primary);
  }
}
