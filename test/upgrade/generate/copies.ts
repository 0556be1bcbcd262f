import assert from 'node:assert/strict';
import { startHost } from '../../integration/year/servers/start-host.js';
import { ConfiguredPipeline } from '../configured-pipeline.js';
import { DATABASE, GoldenDatabase } from '../database.js';
import { PIPELINE, type CopiesFixture } from '../fixtures.js';
import { addressOf } from '../place.js';
import { filesStore } from '../raw-stores.js';
import { OUTBOX_DDL } from '../recovery-pipeline.js';
import { storedConfig } from './configs.js';
import { setUp } from './environments.js';
import { deliver, skipSegments, type Stage } from './stage.js';

/**
 * Production has `defaults: '0.7'`, and has delivered row 1. A second server was started from a snapshot of its disk, and shares its
 * offset store.
 *
 * - `refused` is the copy, after its start was refused because production was running.
 * - `fenced` is production, and `promoted` the copy, after a failover to the copy was declared and it has delivered row 2.
 */
export async function copiesFixture({ library, kind }: Stage): Promise<CopiesFixture> {
  using files = filesStore(library);
  await using host = await startHost(kind, { gtids: true });
  await host.sql(undefined, `create database ${DATABASE}`);
  await using db = new GoldenDatabase(library, kind, host.adminUrl(DATABASE), PIPELINE);
  await db.run(OUTBOX_DDL);
  await skipSegments(db);
  const production = new ConfiguredPipeline(db, '0.7', files);
  const setup = await setUp(production);
  await deliver(production, { 1: 'a' });

  await using copyHost = await host.startPhysicalCopy();
  await using copyDb = new GoldenDatabase(library, kind, copyHost.adminUrl(DATABASE), PIPELINE);
  const copy = new ConfiguredPipeline(copyDb, '0.7', files);
  {
    await using owner = production.define();
    await owner.start();
    await using intruder = copy.define();
    await assert.rejects(intruder.start(), { code: 'PIPELINE_IDENTITY' });
  }
  // Production's offset has gone on since the snapshot.
  const { checkpoint } = (await copy.withStore((store) => store.checkpoints?.load(PIPELINE))) ?? {};
  const end = checkpoint?.watermark ?? assert.fail('no checkpoint');
  const refused = {
    ...(await storedConfig(copy, setup)),
    place: { address: addressOf(copyDb) },
    log: { after: end, events: [], through: end },
  };
  if (kind === 'mariadb') return { refused };

  {
    await using declaring = copy.define();
    await declaring.repair({ failover: true, review: () => undefined });
  }
  await deliver(copy, { 2: 'a' });
  const promoted = await storedConfig(copy, setup);
  const [{ identity } = assert.fail('no offset')] = Object.values(promoted.offsets);
  const place = { address: addressOf(db), server: identity['fencedServer'] ?? assert.fail('not fenced') };
  return { refused, promoted, fenced: { ...(await storedConfig(production, setup)), place } };
}
