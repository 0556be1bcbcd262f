import { startMysql, startPostgres } from '@strandline/servers';
import { runSql, shopUrl } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { severalPipelines } from '../shared/several-pipelines.js';

/** Logins include those for replication. A round trip counts if it had to wait for an earlier one. */
const LIMITS = {
  postgres: { restart: 6, rebuild: 12, repair: 15, takeover: 85, firstStart: 330 },
  mysql: { restart: 8, rebuild: 12, repair: 12, takeover: 120, firstStart: 375 },
};

describe.each(['postgres', 'mysql'] as const)('on %s', { timeout: 240_000 }, (kind) => {
  const start = () =>
    (kind === 'postgres' ? startPostgres : startMysql)({ origin: 'local', exclusive: true });

  test('five pipelines and their standby share their connections', async () => {
    await using server = await start();
    await using app = await severalPipelines(server, 5);
    const locks = kind === 'mysql' ? 5 : 0;
    // The sessions of a start are closed within two checks of the address.
    const settlesAt = (limit: number) =>
      app.until(`at most ${String(limit)} are open`, () => app.address.sqlSessions <= limit);
    const owner = await app.run('running');
    await app.untilWritten(100);
    await app.untilDelivered();
    // A pool grows while calls are slow, which depends on the machine. Each stream also has one session for its checks.
    await settlesAt(8 + 5 + locks);
    await app.writer.stop();
    await settlesAt(8 + locks);
    const standby = await app.run('standing by');
    await settlesAt(8 + 3 + 2 * locks);
    // The checks of all five at once would exceed this.
    const role = new URL(app.project.roleUrl).username;
    await runSql(
      server.url,
      kind === 'postgres'
        ? `alter role ${role} connection limit 24`
        : `alter user ${role} with max_user_connections 40`,
    );
    const { stdout } = await app.project.start('doctor', '--verbose').exited;
    expect(stdout).toContain('-connections');
    expect(stdout).not.toContain('allow more connections');
    expect((await owner.stop('SIGTERM')).code).toBe(0);
    await app.untilWritten();
    await app.untilDelivered();
    expect((await standby.stop('SIGTERM')).code).toBe(0);
  });

  test('an operation takes few logins and round trips', async () => {
    await using server = await start();
    await using app = await severalPipelines(server, 1);
    const { address, project } = app;
    async function measured<T>(name: keyof typeof LIMITS.mysql, work: () => Promise<T>) {
      const isTrips = name === 'takeover' || name === 'firstStart';
      const read = () => (isTrips ? address.roundTrips : address.accepted);
      const [before, began] = [read(), performance.now()];
      const result = await work();
      // Heartbeats, polls and the watch of the address depend on the time, which a busy machine stretches.
      const periodic = Math.floor(((performance.now() - began) / 1_000) * (isTrips ? 8 : 0.6));
      process.stdout.write(
        `${kind} ${name}: ${String(read() - before)}, of which up to ${String(periodic)} periodic\n`,
      );
      return { result, count: read() - before - periodic };
    }
    async function counted<T>(name: keyof typeof LIMITS.mysql, work: () => Promise<T>) {
      const { result, count } = await measured(name, work);
      expect.soft(count, name).toBeLessThanOrEqual(LIMITS[kind][name]);
      return result;
    }
    const insert = (version: number) =>
      runSql(
        shopUrl(server.url),
        `insert into outbox (k, payload) values ('order-1', '${String(version)}')`,
        "update orders set version = version + 1 where k = 'order-1'",
      );

    const first = await counted('firstStart', () => app.run('running'));
    await insert(1);
    await app.untilDelivered();
    await first.stop('SIGTERM');
    let owner = await counted('restart', () => app.run('running'));
    // A request that happens to follow a reply on another connection lengthens the chain, so the shortest one is the takeover's own.
    const chains = [];
    while (chains.length < 5) {
      const [former, standby] = [owner, await app.run('standing by')];
      const takeOver = () => former.stop('SIGKILL').then(() => app.logged(standby, 'running'));
      chains.push((await measured('takeover', takeOver)).count);
      owner = standby;
    }
    expect.soft(Math.min(...chains), 'takeover').toBeLessThanOrEqual(LIMITS[kind].takeover);
    await owner.stop('SIGTERM');
    await counted('rebuild', () => project.succeed('rebuild', '--key', 'order-1', '--yes'));

    await insert(2);
    if (kind === 'postgres')
      await runSql(server.url, 'select pg_drop_replication_slot(slot_name) from pg_replication_slots');
    else {
      const newest = String(
        (await runSql(server.url, 'flush binary logs', 'show binary logs')).at(-1)?.['Log_name'],
      );
      await app.until(
        'the binlog is purged',
        async () =>
          (await runSql(server.url, `purge binary logs to '${newest}'`, 'show binary logs')).length === 1,
      );
    }
    await counted('repair', () => project.succeed('verify', '--repair', '--yes'));
    await app.untilDelivered();
  });
});
