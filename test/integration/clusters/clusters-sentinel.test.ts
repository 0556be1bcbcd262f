import { startPostgres } from '@strandline/servers';
import { FailoverStage, SentinelPair, storedName } from '@strandline/test-kit';
import { beforeAll, describe, expect, test } from 'vitest';
import { redisOffsets } from '@strandline/stores/redis';
import { recover } from '../shared/failover-checks.js';

// The tests of a group run one after another on one deployment.
describe('with offsets under Redis Sentinel', { timeout: 300_000 }, () => {
  let redis: SentinelPair;
  let stage: FailoverStage;

  beforeAll(async () => {
    redis = await SentinelPair.start();
    return () => redis[Symbol.asyncDispose]();
  });
  beforeAll(async () => {
    const postgres = await startPostgres({ exclusive: true });
    stage = await FailoverStage.start(postgres, {
      configure(project) {
        project.edit("url: env('REDIS_URL')", `connection: ${JSON.stringify(redis.connection)}`);
      },
    });
    return async () => {
      await stage[Symbol.asyncDispose]();
      await postgres[Symbol.asyncDispose]();
    };
  });

  /** Delivery continues for a while without Redis, so the oracle alone would not show that the pipeline has followed. */
  async function untilOffsetSaved(): Promise<void> {
    await using offsets = redisOffsets({ url: redis.primary.url });
    const revision = async (): Promise<number> =>
      (await offsets.load(await storedName(offsets, 'shop')))?.revision ?? 0;
    const before = await revision();
    await stage.until('the new primary gets an offset', async () => (await revision()) > before);
  }

  test('a switchover needs no command', async () => {
    expect(await recover(stage, () => redis.switchOver().then(untilOffsetSaved))).toBe(0);
  });

  test('a crash of the primary needs no command', async () => {
    expect(await recover(stage, () => redis.failOver().then(untilOffsetSaved))).toBe(0);
  });

  test('the parked and the held key then get all their events', () => stage.finish());
});
