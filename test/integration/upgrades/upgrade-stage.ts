import { recordOf } from '@strandline/core';
import { startPostgres } from '@strandline/servers';
import type { DatabaseKind } from '@strandline/test-kit';
import * as strandline from 'strandline';
import { afterAll, expect, onTestFinished } from 'vitest';
import { DATABASE, GoldenDatabase } from '../../upgrade/database.js';
import { PIPELINE, type StoredPipeline } from '../../upgrade/fixtures.js';
import type { RecoveryPipeline } from '../../upgrade/recovery-pipeline.js';
import { restore } from '../../upgrade/restore.js';
import { OwnMysqlServers } from '../shared/own-mysql-servers.js';

/** Returns a function that restores a fixture for one test. Call it at the top of a file, whose tests then share MySQL servers. */
export function restorer(): (kind: DatabaseKind, stored: StoredPipeline) => Promise<RecoveryPipeline> {
  const mysqlServers = new OwnMysqlServers();
  afterAll(() => mysqlServers[Symbol.asyncDispose]());
  return async (kind, stored) => {
    const server = await (kind === 'postgres'
      ? startPostgres({ exclusive: true })
      : mysqlServers.fresh(kind));
    const db = new GoldenDatabase(strandline, kind, await server.createDatabase(DATABASE), PIPELINE);
    onTestFinished(async () => {
      if (kind !== 'postgres') await db.run(`drop database ${DATABASE}`);
      await db[Symbol.asyncDispose]();
      if (kind === 'postgres') await server[Symbol.asyncDispose]();
    });
    return restore(db, stored);
  };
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
