import type { SourceIdentity } from '@strandline/core';
import { createHash } from 'node:crypto';
import type { GoldenDatabase } from './database.js';
import type { Stamp, StoredPipeline } from './fixtures.js';
import { withField, withText } from './stored-text.js';

/*
 * How 3493b3b names a running server, a table and a refused address. The working tree is not asked, so that a change of a name fails
 * the tests: it would make every upgrade look like a move, or like a replaced table.
 */
const mysqlServer = (id: string): string => `select
    concat_ws(' ', @@hostname, @@port, @@server_id, ${id}, unix_timestamp() - cast(variable_value as signed)) as name
  from /*!50700 performance_schema.global_status */ /*M! information_schema.global_status */
  where variable_name = 'Uptime'`;
const RUNNING_SERVER = {
  postgres: `select to_char(pg_postmaster_start_time() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') as name`,
  mysql: mysqlServer('@@server_uuid'),
  mariadb: mysqlServer('@@server_uid'),
};
const POSTGRES_STAMP =
  "select 'outbox'::regclass::oid as identity, pg_relation_filenode('outbox') as storage";
const MYSQL_STAMP = `select '' as identity, create_time as storage from information_schema.tables
  where table_schema = database() and table_name = 'outbox'`;

const hashOf = (address: string): string => createHash('sha256').update(address).digest('hex').slice(0, 32);

export function addressOf({ url }: GoldenDatabase): string {
  return new URL(url).host;
}

export async function stampOf(db: GoldenDatabase): Promise<Stamp> {
  const [row] = await db.run(db.kind === 'postgres' ? POSTGRES_STAMP : MYSQL_STAMP);
  return { identity: String(row?.['identity']), storage: String(row?.['storage']) };
}

/** Gives this server the address and the name of the one on which the dump was taken. Those of other servers stay. */
export async function withPlace<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  golden: Stored,
  { ownerAddress, ownerServer }: SourceIdentity,
): Promise<Stored> {
  const { address, server } = golden.place ?? { address: ownerAddress, server: ownerServer };
  const [row] = await db.run(RUNNING_SERVER[db.kind]);
  let stored = address === undefined ? golden : withText(golden, hashOf(address), hashOf(addressOf(db)));
  for (const role of ['owner', 'fenced']) {
    if (address !== undefined) stored = withField(stored, `${role}Address`, address, addressOf(db));
    if (server !== undefined) stored = withField(stored, `${role}Server`, server, String(row?.['name']));
  }
  return stored;
}

/** Makes the restored outbox the table that the set-up has seen. */
export async function withStamp(db: GoldenDatabase, golden: StoredPipeline): Promise<StoredPipeline> {
  const { stamp } = golden;
  if (stamp === undefined) return golden;
  const here = await stampOf(db);
  const stored = withField(golden, 'storage', stamp.storage, here.storage);
  return db.kind === 'postgres' ? withField(stored, 'identity', stamp.identity, here.identity) : stored;
}
