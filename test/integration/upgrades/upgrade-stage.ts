import { recordOf } from '@strandline/core';
import { testRedis, type DatabaseKind } from '@strandline/test-kit';
import type * as strandline from 'strandline';
import { expect, onTestFinished } from 'vitest';
import { ConfiguredPipeline } from '../../upgrade/configured-pipeline.js';
import type { GoldenDatabase, Library } from '../../upgrade/database.js';
import { ROLE } from '../../upgrade/environment-pipeline.js';
import type { ConfiguredFixture, RawOffsets, StoredPipeline } from '../../upgrade/fixtures.js';
import { filesStore, redisStore, type RawStore } from '../../upgrade/raw-stores.js';
import type { RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { restore, restoreServer, restoreTables } from '../../upgrade/restore.js';
import { ownDatabases } from '../shared/own-databases.js';

/** Returns a function that restores a fixture for one test. Call it at the top of a file, whose tests then share MySQL servers. */
export function restorer(): (kind: DatabaseKind, stored: StoredPipeline) => Promise<RecoveryPipeline> {
  const database = ownDatabases();
  return async (kind, stored) => restore(await database(kind), stored);
}

/** Like `ownDatabases`, for fixtures with a set-up. The next test on a MySQL server restores the same role and SQL store. */
export function roleDatabases(): (kind: DatabaseKind) => Promise<GoldenDatabase> {
  const database = ownDatabases();
  return async (kind) => {
    const db = await database(kind);
    if (kind !== 'postgres')
      onTestFinished(async () => {
        await db.run(`drop database if exists ${db.ownSchema}`);
        await db.run(`drop user if exists ${ROLE.user}`);
      });
    return db;
  };
}

/** Restores a fixture with its offset store. */
export async function restoreConfigured(
  db: GoldenDatabase,
  stored: ConfiguredFixture,
): Promise<ConfiguredPipeline> {
  const hasOffset = Object.keys(stored.offsets).length > 0;
  const { config, raw } = hasOffset ? await restoreServer(db, stored) : stored;
  if (!hasOffset) await restoreTables(db, stored);
  return new ConfiguredPipeline(db, config, await restoreOffsets(db.library, raw));
}

export async function restoreOffsets(library: Library, raw: RawOffsets): Promise<RawStore> {
  if ('files' in raw) {
    const files = filesStore(library, raw.files);
    onTestFinished(() => {
      files[Symbol.dispose]();
    });
    return files;
  }
  const redis = await testRedis();
  onTestFinished(() => redis[Symbol.asyncDispose]());
  return redisStore(library, redis, raw.redis);
}

/** Runs the pipeline until it has handled a new row of the key a. */
export async function deliver(golden: RecoveryPipeline, id: number): Promise<void> {
  await using pipeline = golden.define();
  await pipeline.start();
  await golden.insert({ [id]: 'a' });
  await golden.untilHandled(id);
}

/** Checks that the working tree reads from a restored fixture what the release did. */
export async function expectWhole(golden: RecoveryPipeline, stored: StoredPipeline): Promise<void> {
  await using pipeline = golden.define();
  expect(await pipeline.deadLetters?.migrate()).toMatchObject({ sql: '' });
  expect(await pipeline.control.controls()).toEqual(stored.controls);
  const letters = (await pipeline.deadLetters?.list()) ?? [];
  expect(letters.map((letter) => ({ ...letter, event: recordOf(letter.event) }))).toEqual(stored.letters);
  expect(await pipeline.verify()).toMatchObject({ ...stored.verified, gap: null });
}

export async function verified(golden: RecoveryPipeline): Promise<strandline.VerifyReport> {
  await using stopped = golden.define();
  return await stopped.verify();
}
