import type { Offset, SourceIdentity } from '@strandline/core';
import { withConnection } from '@strandline/servers';
import assert from 'node:assert/strict';
import { inLog } from '../../packages/pipeline/src/support/repair-position.js';
import { TestLog } from '../kit/src/test-log.js';
import { waitUntil } from '../kit/src/wait-until.js';
import type { GoldenDatabase } from './database.js';
import { PIPELINE, type StoredPipeline } from './fixtures.js';
import { RecoveryPipeline } from './recovery-pipeline.js';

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

/**
 * Loads a fixture into an empty database, and makes the server's log continue at the fixture's watermark, so that every stored
 * position is valid as it is. The server must be new, and the test's own.
 */
export async function restore(db: GoldenDatabase, stored: StoredPipeline): Promise<RecoveryPipeline> {
  const offset = inLog(stored.offsets[PIPELINE] ?? assert.fail('no offset'));
  const { offsets } = await (db.kind === 'postgres' ? intoPostgres : intoMysql)(db, stored, offset);
  // Otherwise the history would expire as the fixture ages.
  for (const table of ['strandline_history_segments', 'strandline_history_spans'])
    await db.run(`update ${table} set written_at = ${String(Date.now())}`);
  return new RecoveryPipeline(db, new Map(Object.entries(offsets)));
}

/** The server becomes a promoted replica that has purged its binlog up to the watermark. */
async function intoMysql(
  db: GoldenDatabase,
  stored: StoredPipeline,
  { watermark }: Offset,
): Promise<StoredPipeline> {
  const [, , , gtid = '', executed = ''] = watermark.split(';');
  const continueLog =
    db.kind === 'mysql'
      ? [
          'reset binary logs and gtids',
          `set global gtid_purged = '${[executed, gtid].filter(Boolean).join()}'`,
        ]
      : ['reset master', `set global gtid_binlog_state = '${gtid || executed}'`];
  await withConnection(db.url, async (connection) => {
    for (const statement of [...stored.dump, ...continueLog]) await connection.query(statement);
  });
  return stored;
}

async function intoPostgres(
  db: GoldenDatabase,
  golden: StoredPipeline,
  offset: Offset,
): Promise<StoredPipeline> {
  const isOutbox = (statement: string): boolean => /^(create table|insert into) outbox /.test(statement);
  for (const statement of golden.dump.filter(isOutbox)) await db.run(statement);
  const stored = withIdentity(golden, offset.identity, await createSlot(db));
  for (const statement of stored.dump.filter((one) => !isOutbox(one))) await db.run(statement);
  const [lsn = ''] = offset.watermark.split(':');
  while ((await db.run(`select 1 where pg_current_wal_lsn() <= '${lsn}'`)).length > 0) await db.switchWal();
  const active = 'select 1 from pg_replication_slots where active';
  await waitUntil('the slot is free', async () => (await db.run(active)).length === 0);
  await db.run(`select pg_replication_slot_advance('${offset.identity['slot'] ?? ''}', '${lsn}')`);
  return stored;
}

/** Also creates the publication. Returns the identity that names them. */
async function createSlot(db: GoldenDatabase): Promise<SourceIdentity> {
  const storage = new Map<string, Offset>();
  await using pipeline = db.library.definePipeline({
    name: PIPELINE,
    source: new RecoveryPipeline(db).source(),
    offsets: db.library.memoryOffsets({ storage }),
    log: new TestLog(),
    handle: () => undefined,
  });
  await pipeline.start();
  await pipeline.stop();
  return storage.get(PIPELINE)?.identity ?? assert.fail('no offset');
}

/** Identities are JSON, also inside the quoted rows of the dump. */
function withIdentity(stored: StoredPipeline, from: SourceIdentity, to: SourceIdentity): StoredPipeline {
  let text = JSON.stringify(stored);
  for (const field of LOCAL_FIELDS) {
    const pattern = new RegExp(`("${field}[\\\\"]+:[\\\\"]+)${from[field] ?? ''}(?=[\\\\"])`, 'g');
    text = text.replace(pattern, (_, name: string) => name + (to[field] ?? ''));
  }
  return JSON.parse(text) as StoredPipeline;
}
