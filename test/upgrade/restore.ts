import { WITHOUT_STORE, type Offset, type SourceIdentity } from '@strandline/core';
import assert from 'node:assert/strict';
import { TestLog } from '../kit/src/test-log.js';
import { continueBinlog, continueWal } from './continue-log.js';
import type { GoldenDatabase } from './database.js';
import { EnvironmentPipeline } from './environment-pipeline.js';
import { PIPELINE, type StoredPipeline, type UnreadLog } from './fixtures.js';
import { OUTBOX, RecoveryPipeline } from './recovery-pipeline.js';
import { withPlace, withStamp } from './place.js';
import { withField } from './stored-text.js';

/** Fields of a Postgres identity that cannot be set on another server. */
const LOCAL_FIELDS = [
  'system',
  'publication',
  'membership',
  'publicationVersion',
  'tableOid',
  'storage',
  'serverStart',
];

/** The fields in which settled progress, replays and plans name the server of the SQL store. */
const STORE_SERVER_FIELDS = ['server', 'replayServer'];

/*
 * How 5b5a124 names that server. The working tree is not asked, so that a change of the name fails the tests: it would make
 * every upgrade look like a failover.
 */
const POSTGRES_NAME = 'select extract(epoch from pg_postmaster_start_time())::text as name';
const MYSQL_NAME = `select concat(@@server_id, if(@@innodb_flush_log_at_trx_commit = 1 and @@sync_binlog = 1, '',
    concat(' ', unix_timestamp() - cast(variable_value as signed)))) as name
  from /*!50700 performance_schema.global_status */ /*M! information_schema.global_status */
  where variable_name = 'Uptime'`;

/** Restores a fixture with `restoreServer`, sets it up if the upgrade needs that, and returns its pipeline, whose offsets are in memory. */
export async function restore(db: GoldenDatabase, golden: StoredPipeline): Promise<RecoveryPipeline> {
  const { offsets, bookmarks = [] } = await restoreServer(db, golden);
  const storage = new Map(Object.entries(offsets));
  for (const bookmark of bookmarks)
    await db.library.memoryOffsets({ storage }).bookmarks.create(offsetName(golden), bookmark);
  if (golden.setup !== undefined) return new EnvironmentPipeline(db, storage);
  const restored = new RecoveryPipeline(db, storage);
  await restored.setUp();
  return restored;
}

/**
 * Loads a fixture into an empty database, and makes the server's log continue where the fixture's does, so that every stored
 * position is valid as it is. The server must be new, and the test's own. Returns the fixture as it now applies to this server.
 *
 * It takes the place of the fixture's `storeServer`. Without that field, the pipeline sees a failover of its SQL store.
 */
export async function restoreServer<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  golden: Stored,
): Promise<Stored> {
  const { identity, watermark, completed } = golden.offsets[offsetName(golden)] ?? assert.fail('no offset');
  // A new event at a position inside a completed range would count as settled.
  const through = inLog(completed.at(-1)?.last ?? watermark);
  const log = golden.log ?? { after: inLog(watermark), events: [], through };
  const here = await withPlace(db, await withStoreServer(db, golden), identity);
  const stored = await (db.kind === 'postgres' ? intoPostgres : intoMysql)(db, here, identity, log);
  const schema = golden.setup === undefined ? '' : `${db.ownSchema}.`;
  // Otherwise the history would expire as the fixture ages. A pipeline that has delivered nothing has no history yet.
  for (const table of ['strandline_history_segments', 'strandline_history_spans'])
    if (golden.dump.some((statement) => statement.includes(table)))
      await db.run(`update ${schema}${table} set written_at = ${String(Date.now())}`);
  return stored;
}

/** Loads a fixture that has no position yet, and leaves the server's log as it is. */
export async function restoreTables(db: GoldenDatabase, golden: StoredPipeline): Promise<void> {
  await restoreOutbox(db, golden);
  await restoreStore(db, golden);
}

/** With `defaults`, the name has a scope. */
function offsetName({ offsets }: StoredPipeline): string {
  return Object.keys(offsets).find((one) => one.startsWith(`${PIPELINE}/`)) ?? PIPELINE;
}

function isOutbox(statement: string): boolean {
  return /^(create table|insert into) `?outbox`? /i.test(statement);
}

async function restoreOutbox(db: GoldenDatabase, { dump, setup = [] }: StoredPipeline): Promise<void> {
  for (const statement of [...dump.filter(isOutbox), ...setup]) await db.run(statement);
}

async function restoreStore(db: GoldenDatabase, golden: StoredPipeline): Promise<void> {
  const { dump } = await withStamp(db, golden);
  for (const statement of dump.filter((one) => !isOutbox(one))) await db.run(statement);
}

/** A row of a repair or of a `startFrom` plan ends with the position after which the log continues. */
function inLog(watermark: string): string {
  const prefix = 'snapshot:';
  if (!watermark.startsWith(prefix)) return watermark;
  return (JSON.parse(watermark.slice(prefix.length)) as string[]).at(-1) ?? '';
}

async function withStoreServer<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  stored: Stored,
): Promise<Stored> {
  const { storeServer } = stored;
  if (storeServer === undefined) return stored;
  const [row] = await db.run(db.kind === 'postgres' ? POSTGRES_NAME : MYSQL_NAME);
  const name = String(row?.['name']);
  return STORE_SERVER_FIELDS.reduce((done, field) => withField(done, field, storeServer, name), stored);
}

async function intoMysql<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  golden: Stored,
  from: SourceIdentity,
  log: UnreadLog,
): Promise<Stored> {
  const isOwners = db.kind === 'mariadb' && golden.place === undefined;
  const stored = isOwners ? await withMariadbServer(db, golden, from) : golden;
  await restoreTables(db, stored);
  await continueBinlog(db, log);
  return stored;
}

/** Under another name the pipeline sees a change of server, across which only MySQL's GTIDs guarantee continuity. */
async function withMariadbServer<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  golden: Stored,
  from: SourceIdentity,
): Promise<Stored> {
  const [to] = await db.run('select @@server_uid as server, @@server_id as serverId');
  return ['server', 'serverId'].reduce(
    (done, field) => withField(done, field, from[field] ?? '', String(to?.[field])),
    golden,
  );
}

async function intoPostgres<Stored extends StoredPipeline>(
  db: GoldenDatabase,
  golden: Stored,
  from: SourceIdentity,
  log: UnreadLog,
): Promise<Stored> {
  const slot = from['slot'] ?? assert.fail('no slot');
  await restoreOutbox(db, golden);
  const to = await createSlot(db, slot);
  const stored = LOCAL_FIELDS.filter((field) => field in from).reduce(
    (done, field) => withField(done, field, from[field] ?? '', to[field] ?? ''),
    golden,
  );
  await restoreStore(db, stored);
  await continueWal(db, slot, log);
  return stored;
}

/** Also creates the publication, unless a set-up has. Returns the identity that names them. */
async function createSlot(db: GoldenDatabase, slot: string): Promise<SourceIdentity> {
  const storage = new Map<string, Offset>();
  const source = db.library.postgres({ url: db.url, outbox: OUTBOX, start: 'now', slot });
  await using pipeline = db.library.definePipeline({
    name: PIPELINE,
    source: Object.assign(source, { [WITHOUT_STORE]: true }),
    offsets: db.library.memoryOffsets({ storage }),
    log: new TestLog(),
    handle: () => undefined,
  });
  await pipeline.start();
  await pipeline.stop();
  return storage.get(PIPELINE)?.identity ?? assert.fail('no offset');
}
