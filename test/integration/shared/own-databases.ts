import { startPostgres } from '@strandline/servers';
import type { DatabaseKind } from '@strandline/test-kit';
import * as strandline from 'strandline';
import { afterAll, onTestFinished } from 'vitest';
import { DATABASE, GoldenDatabase } from '../../upgrade/database.js';
import { PIPELINE } from '../../upgrade/fixtures.js';
import { OwnMysqlServers } from './own-mysql-servers.js';

/** Returns a function that gives one test an empty database, whose log it may lose. Call it at the top of a file. */
export function ownDatabases(): (kind: DatabaseKind) => Promise<GoldenDatabase> {
  const mysqlServers = new OwnMysqlServers();
  afterAll(() => mysqlServers[Symbol.asyncDispose]());
  return async (kind) => {
    const server = await (kind === 'postgres'
      ? startPostgres({ exclusive: true })
      : mysqlServers.fresh(kind));
    const db = new GoldenDatabase(strandline, kind, await server.createDatabase(DATABASE), PIPELINE);
    onTestFinished(async () => {
      if (kind !== 'postgres') await db.run(`drop database ${DATABASE}`);
      await db[Symbol.asyncDispose]();
      if (kind === 'postgres') await server[Symbol.asyncDispose]();
    });
    return db;
  };
}
