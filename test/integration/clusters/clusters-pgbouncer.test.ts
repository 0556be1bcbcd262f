import { startPgBouncer, startPostgres, type PgBouncer, type PostgresServer } from '@strandline/servers';
import { FailoverStage, TcpProxy, shopUrl, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { recover } from '../shared/failover-checks.js';
import { run } from '../shared/postgres-deployment.js';

/** A PgBouncer in transaction mode for one role. Each start has another port, so clients get a fixed address before it. */
interface Pooler {
  readonly upstream: PostgresServer;
  readonly address: TcpProxy;
  process: PgBouncer;
}

// The tests of a group run one after another on one deployment.
describe('with the SQL store and the inbox behind PgBouncer', { timeout: 300_000 }, () => {
  const poolers: Pooler[] = [];
  let postgres: PostgresServer;
  let stage: FailoverStage;

  async function poolerFor(url: string): Promise<TcpProxy> {
    const upstream = { ...postgres, url };
    const process = await startPgBouncer({ upstream });
    const address = await TcpProxy.start(process.url);
    poolers.push({ upstream, address, process });
    return address;
  }

  beforeAll(async () => {
    postgres = await startPostgres({ exclusive: true });
    return async () => {
      const parts = [postgres, ...poolers.flatMap(({ address, process }) => [address, process])];
      await Promise.all(parts.map((part) => part[Symbol.asyncDispose]()));
    };
  });
  beforeAll(async () => {
    stage = await FailoverStage.start(postgres, {
      async configure(project) {
        project.route('store', await poolerFor(project.roleUrl));
        project.route('inbox', await poolerFor(shopUrl(postgres.url)));
      },
    });
    return () => stage[Symbol.asyncDispose]();
  });

  test('a restart of PgBouncer needs no command', async () => {
    const repairs = await recover(stage, async () => {
      await Promise.all(poolers.map(({ process }) => process.stop()));
      await stage.untilWritten(100);
      for (const pooler of poolers) {
        pooler.process = await startPgBouncer({ upstream: pooler.upstream });
        pooler.address.redirect(pooler.process.url);
      }
    });
    expect(repairs).toBe(0);
  });

  test('a restart of Postgres behind it needs no command', async () => {
    const repairs = await recover(stage, async () => {
      await postgres.restart();
      // After a failed login, PgBouncer refuses all clients for a while, and the commands that follow do not retry.
      for (const { process } of poolers)
        await waitUntil('PgBouncer logs in again', () =>
          run(process.url, 'select 1').then(
            () => true,
            () => false,
          ),
        );
    });
    expect(repairs).toBe(0);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
