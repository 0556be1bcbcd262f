import type { OffsetSeed, UrlDatabaseFacts } from '@strandline/core';
import { mappingsOf, tableNameOf, TablePattern } from '@strandline/source-kit';
import { ownDatabaseOf, type MysqlClient } from '@strandline/sql';
import { listMatching, readEntry } from '../catalog/definitions.js';
import { hasDatabase, STARTS_TABLE } from '../catalog/own-database.js';
import { readFacts, readLogin, type Login } from '../catalog/server.js';
import type { MysqlConfig } from '../config/config.js';
import { sharesHistory, isHidden } from './whose-offset.js';
import { readStartTime, StartRecord } from './start-record.js';

/** What the server knows about the URL's database, for a config that reads another one. */
export async function inspectUrlDatabase(
  sql: MysqlClient,
  config: MysqlConfig,
  pipeline: string,
): Promise<UrlDatabaseFacts> {
  const login = await readLogin(sql);
  return {
    hasOwnTable: await hasOwnTable(sql, config, login),
    startedWith: await startedWith(sql, config, login, pipeline),
  };
}

/** Without `outbox`, the saved table is a pattern for the whole database. */
export async function seesOutboxOf(sql: MysqlClient, saved: OffsetSeed): Promise<boolean> {
  const pattern = new TablePattern(saved.identity['table'] ?? '', '');
  const isThere = (await listMatching(sql, [pattern.like])).some((table) => pattern.matches(table));
  return isThere && sharesHistory(sql, await readFacts(sql), saved);
}

async function hasOwnTable(
  sql: MysqlClient,
  config: MysqlConfig,
  { database, ignoresCase }: Login,
): Promise<boolean | null> {
  const read = mappingsOf(config).map(({ table }) => new TablePattern(table, database, ignoresCase));
  const own = read.map((pattern) => pattern.inSchema(database));
  const listed = await listMatching(
    sql,
    own.map(({ like }) => like),
  );
  const unread = listed.filter((table) => !read.some((pattern) => pattern.matches(table)));
  if (unread.some((table) => own.some((pattern) => pattern.matches(table)))) return true;
  for (const pattern of own) if (await isHidden(sql, pattern)) return null;
  return false;
}

/**
 * An owner with `firstStart` writes its start record into Strandline's database for its URL. So a record in `strandline_shop`, and
 * none in `strandline_staging`, shows that only `shop` has run the pipeline. This also holds for an owner of 0.5.0 or earlier, which
 * has no record of its database in its offset, and for one whose stores this config does not share.
 */
async function startedWith(
  sql: MysqlClient,
  { outbox, firstStart }: MysqlConfig,
  { database }: Login,
  pipeline: string,
): Promise<string | undefined> {
  // This config may have run without leaving a record.
  if (outbox === null || firstStart === undefined || !(await hasDatabase(sql, ownDatabaseOf(database))))
    return undefined;
  const { schema, name } = tableNameOf(outbox);
  const table = await readEntry(sql, { schema: schema ?? database, name });
  if (table === undefined) return undefined;
  const starts = await readEntry(sql, { schema: ownDatabaseOf(table.schema), name: STARTS_TABLE });
  if (starts === undefined || (await readStartTime(sql, starts, table, pipeline)) === null) return undefined;
  return (await (await StartRecord.find(sql, table, pipeline)).startedAt()) === null
    ? table.schema
    : undefined;
}
