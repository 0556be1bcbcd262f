import { NO_CONTROLS, recordOf } from '@strandline/core';
import assert from 'node:assert/strict';
import type { PipelineOptions } from 'strandline';
import { waitUntil } from '../../kit/src/wait-until.js';
import { DATABASE, GoldenDatabase, type Kind, type Library } from '../database.js';
import { PIPELINE, type StoredPipeline } from '../fixtures.js';
import { OUTBOX_DDL, RecoveryPipeline, type Rows } from '../recovery-pipeline.js';
import { searchable } from '../stored-text.js';
import { SERVERS } from './databases.js';
import { dump } from './dump.js';

/** WAL segments to skip, so that a test's new server can write its setup before the first position of the fixture. */
const SEGMENTS = 4;

/** A release and a kind of database. */
export class Stage {
  constructor(
    readonly library: Library,
    readonly kind: Kind,
  ) {}

  /** Runs a scenario on a new server. */
  async play<Result>(
    scenario: (golden: RecoveryPipeline, stage: Stage) => Promise<Result>,
    statements: readonly string[] = [OUTBOX_DDL],
  ): Promise<Result> {
    const { library, kind } = this;
    await using server = await SERVERS[kind]({ exclusive: true });
    await using db = new GoldenDatabase(library, kind, await server.createDatabase(DATABASE), PIPELINE);
    for (const statement of statements) await db.run(statement);
    // A scenario without tables restores a fixture, which moves the log itself.
    if (statements.length > 0) await skipSegments(db);
    return await scenario(new RecoveryPipeline(db), this);
  }
}

export async function skipSegments(db: GoldenDatabase): Promise<void> {
  if (db.kind === 'postgres') for (let n = 0; n < SEGMENTS; n += 1) await db.switchWal();
}

/** Both stores as they are now, and what the release reads from them. */
export async function stored(golden: RecoveryPipeline): Promise<StoredPipeline> {
  await using stopped = golden.define();
  const { rows, delivered, pending, preexisting, missing } = await stopped.verify();
  const letters = (await stopped.deadLetters?.list()) ?? [];
  const read = {
    controls: await stopped.control.controls(),
    bookmarks: await golden.db.library.memoryOffsets({ storage: golden.storage }).bookmarks.list(PIPELINE),
    letters: letters.map((letter) => ({ ...letter, event: recordOf(letter.event) })),
    verified: { rows, delivered, pending, preexisting, missing },
  };
  return { ...(await storedTables(golden)), ...read };
}

/** Unlike `stored`, it runs no command. */
export async function storedTables(golden: RecoveryPipeline): Promise<StoredPipeline> {
  const { db } = golden;
  const tables = await db.run(`select table_name as name from information_schema.tables
    where table_schema = ${db.kind === 'postgres' ? "'public'" : 'database()'} order by 1`);
  return {
    offsets: Object.fromEntries(golden.storage),
    controls: NO_CONTROLS,
    letters: [],
    verified: {},
    storeServer: await golden.withStore((store) => store.checkpoints?.server?.()),
    dump: await dump(
      db,
      tables.map(({ name }) => String(name)),
    ),
  };
}

/** Runs the pipeline until it has handled these new rows. */
export async function deliver(
  golden: RecoveryPipeline,
  rows: Rows,
  options: Partial<PipelineOptions> = {},
): Promise<void> {
  await using pipeline = golden.define(options);
  await pipeline.start();
  await golden.insert(rows);
  await golden.untilHandled(...Object.keys(rows).map(Number));
}

/** Moves the offset past these new rows. */
export async function skip(golden: RecoveryPipeline, rows: Rows): Promise<void> {
  await golden.insert(rows);
  await using pipeline = golden.define();
  await pipeline.offset.set('now');
}

/** The next owner expires the entries that exist now. */
export async function ageHistory({ db }: RecoveryPipeline): Promise<void> {
  await db.run('update strandline_history_segments set written_at = 0');
}

export async function untilExpired({ db }: RecoveryPipeline): Promise<void> {
  const aged = 'select 1 from strandline_history_segments where written_at = 0';
  await waitUntil('the old entries have expired', async () => (await db.run(aged)).length === 0);
}

/** Fails the generator if the release did not store the record that a scenario exists for. */
export function assertContains<Stored extends object>(
  fixture: Stored,
  ...records: readonly RegExp[]
): Stored {
  const text = searchable(fixture);
  for (const record of records) assert.ok(record.test(text), `the fixture lacks ${String(record)}`);
  return fixture;
}
