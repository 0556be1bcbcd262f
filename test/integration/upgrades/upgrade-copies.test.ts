import { databaseKinds } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { continueBinlog } from '../../upgrade/continue-log.js';
import type { GoldenDatabase } from '../../upgrade/database.js';
import { fixture, releases, type ConfiguredFixture } from '../../upgrade/fixtures.js';
import type { RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { deliver, restoreConfigured, roleDatabases, verified } from './upgrade-stage.js';

const database = roleDatabases();

async function expectRefused(golden: RecoveryPipeline, words: string): Promise<void> {
  await using pipeline = golden.define();
  await expect(pipeline.start()).rejects.toMatchObject({
    code: 'PIPELINE_IDENTITY',
    message: expect.stringContaining(words) as string,
  });
}

/** A MariaDB snapshot has production's server id. Its binlog files cannot be restored, so their GTIDs must show that the log continues. */
async function asSnapshot(db: GoldenDatabase, { log }: ConfiguredFixture): Promise<void> {
  await db.run('set global server_id = 1');
  // The restore has written since, and purging that would leave a gap.
  await continueBinlog(db, log ?? expect.fail('no log'));
  await db.loseLog();
}

function ownerOf({ offsets }: ConfiguredFixture): { readonly address: string; readonly server: string } {
  const { ownerAddress: address = '', ownerServer: server = '' } = Object.values(offsets)[0]?.identity ?? {};
  return { address, server };
}

// No other process runs in these tests, so only the stored records can tell a copy from a failover.
describe.each(releases('postgres-copies'))('copies of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const { refused, fenced, promoted } = fixture(release, `${kind}-copies`);

    test('a refused copy stays refused until a failover is declared', async () => {
      const golden = await restoreConfigured(await database(kind), refused);
      if (kind === 'mariadb') await asSnapshot(golden.db, refused);
      await expectRefused(golden, `at ${ownerOf(refused).address}`);
      {
        await using pipeline = golden.define();
        await pipeline.repair({ failover: true, review: () => undefined });
      }
      await deliver(golden, 2);
      expect(golden.live).toEqual(['2']);
    });

    if (fenced === undefined || promoted === undefined) return;

    test("a refusal ends when its address leads to the owner's running server", async () => {
      const place = { ...refused.place, server: ownerOf(refused).server };
      const golden = await restoreConfigured(await database(kind), { ...refused, place });
      await deliver(golden, 2);
      expect(golden.live).toEqual(['2']);
    });

    test.each(['address', 'server'] as const)('a former primary is fenced by its %s alone', async (field) => {
      const place = { [field]: fenced.place?.[field] };
      const golden = await restoreConfigured(await database(kind), { ...fenced, place });
      await expectRefused(golden, 'has moved from here');
    });

    test('the server to which a failover was declared continues', async () => {
      const golden = await restoreConfigured(await database(kind), promoted);
      await deliver(golden, 3);
      expect(golden.live).toEqual(['3']);
      expect(Object.keys(await golden.offsets())).toEqual(Object.keys(promoted.offsets));
      expect(await verified(golden)).toMatchObject({ verdict: 'complete', rows: 3, delivered: 3 });
    });
  });
});
