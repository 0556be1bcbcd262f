import { MysqlChain, PostgresChain } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { severalPipelines } from '../shared/several-pipelines.js';

test.each(['postgres', 'mysql'] as const)(
  '%s: three pipelines in one process, and their standby, follow a failover and a deploy',
  async (kind) => {
    await using servers = await (kind === 'postgres'
      ? PostgresChain.start('16', 1)
      : MysqlChain.start(kind, 2));
    await using app = await severalPipelines(servers.primary, 3);
    const [first, second] = [await app.run('running'), await app.run('standing by')];
    const continues = async () => {
      await app.untilWritten();
      await app.untilDelivered();
      expect(second.code).toBeNull();
    };
    await continues();
    // The former primary stays up, so only the shared watch can end its sessions.
    if (servers instanceof MysqlChain) await servers.switchOver(app).then(continues);
    await servers.failOver(app).then(continues);
    expect((await first.stop('SIGTERM')).code).toBe(0);
    await continues();
    await app.writer.stop();
    for (const name of app.names) await app.project.succeed('verify', '--pipeline', name);
  },
  300_000,
);
