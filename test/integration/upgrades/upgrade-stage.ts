import { recordOf } from '@strandline/core';
import type { DatabaseKind } from '@strandline/test-kit';
import type * as strandline from 'strandline';
import { expect } from 'vitest';
import type { StoredPipeline } from '../../upgrade/fixtures.js';
import type { RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { restore } from '../../upgrade/restore.js';
import { ownDatabases } from '../shared/own-databases.js';

/** Returns a function that restores a fixture for one test. Call it at the top of a file, whose tests then share MySQL servers. */
export function restorer(): (kind: DatabaseKind, stored: StoredPipeline) => Promise<RecoveryPipeline> {
  const database = ownDatabases();
  return async (kind, stored) => restore(await database(kind), stored);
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
