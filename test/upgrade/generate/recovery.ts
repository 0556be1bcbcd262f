import { recordOf } from '@strandline/core';
import assert from 'node:assert/strict';
import { waitUntil } from '../../kit/src/wait-until.js';
import { DATABASE, GoldenDatabase, type Kind, type Library } from '../database.js';
import { PIPELINE, type RecoveryFixture, type StoredPipeline } from '../fixtures.js';
import { OUTBOX_DDL, RecoveryPipeline } from '../recovery-pipeline.js';
import { SERVERS } from './databases.js';
import { dump } from './dump.js';
import { released } from './release.js';

/** WAL segments to skip, so that a test's new server can write its setup before the first position of the fixture. */
const SEGMENTS = 4;

/** Has a release store a history with gaps and repairs, and leave work unfinished. */
export async function recoveryFixture(checkout: string, kind: Kind): Promise<RecoveryFixture> {
  const library = await released<Library>(checkout, 'strandline');
  return {
    replaying: await onNewServer(library, kind, replaying),
    repairing: await onNewServer(library, kind, repairing),
  };
}

async function onNewServer<Extra>(
  library: Library,
  kind: Kind,
  scenario: (golden: RecoveryPipeline) => Promise<Extra>,
): Promise<StoredPipeline & Extra> {
  await using server = await SERVERS[kind]({ exclusive: true });
  await using db = new GoldenDatabase(library, kind, await server.createDatabase(DATABASE), PIPELINE);
  await db.run(OUTBOX_DDL);
  for (let n = 0; kind === 'postgres' && n < SEGMENTS; n += 1) await db.switchWal();
  const golden = new RecoveryPipeline(db);
  const extra = await scenario(golden);
  await using stopped = golden.define();
  const { rows, delivered, pending, preexisting, missing } = await stopped.verify();
  const letters = (await stopped.deadLetters?.list()) ?? [];
  const tables = await db.run(`select table_name as name from information_schema.tables
    where table_schema = ${kind === 'postgres' ? "'public'" : 'database()'} order by 1`);
  return {
    ...extra,
    offsets: Object.fromEntries(golden.storage),
    controls: await stopped.control.controls(),
    letters: letters.map((letter) => ({ ...letter, event: recordOf(letter.event) })),
    verified: { rows, delivered, pending, preexisting, missing },
    dump: await dump(
      db,
      tables.map(({ name }) => String(name)),
    ),
  };
}

/**
 * Row 1 predates the history, 2 and 3 have expired from it, 4 and 5 were repaired, and 8 and 9 are dead letters. A replay of the
 * key a has failed at 7. The key held is held, and the pipeline is paused.
 */
async function replaying(golden: RecoveryPipeline): Promise<{ replayFrom: string }> {
  await golden.insert({ 1: 'a' });
  await deliver(golden, { 2: 'a', 3: 'b' });
  await golden.db.run('update strandline_history_segments set written_at = 0');
  await skip(golden, { 4: 'a', 5: 'b' });
  {
    await using pipeline = golden.define();
    assert.equal((await pipeline.repair()).state, 'completed');
  }
  await using pipeline = golden.define();
  await pipeline.start();
  const remembered = 'select 1 from strandline_history_ids where pending = 0';
  await waitUntil('two ids are remembered', async () => (await golden.db.run(remembered)).length === 2);
  const { position: replayFrom } = await pipeline.bookmark('replay');
  await golden.insert({ 6: 'a', 7: 'a' });
  await golden.untilHandled(6, 7);
  golden.failing = ['7', '8'];
  const replay = await pipeline.replay({ from: { position: replayFrom }, key: 'a' });
  await assert.rejects(replay.finished, { code: 'REPLAY_FAILED' });
  await golden.insert({ 8: 'bad', 9: 'bad', 10: 'b' });
  await golden.untilHandled(10);
  await waitUntil('two are parked', async () => (await pipeline.deadLetters?.counts())?.waiting === 2);
  await pipeline.control.hold('held', { by: 'operator', note: 'a customer asked' });
  await pipeline.control.pause({ by: 'operator', note: 'maintenance' });
  return { replayFrom };
}

/** A repair of the rows 2 to 5 has delivered 2 and 4. The others belong to a held key. */
async function repairing(golden: RecoveryPipeline): Promise<object> {
  await deliver(golden, { 1: 'a' });
  await skip(golden, { 2: 'a', 3: 'held', 4: 'a', 5: 'held' });
  await using pipeline = golden.define();
  await pipeline.control.hold('held', { by: 'operator' });
  assert.equal((await pipeline.repair()).state, 'blocked');
  return {};
}

type Rows = Readonly<Record<number, string>>;

async function deliver(golden: RecoveryPipeline, rows: Rows): Promise<void> {
  await using pipeline = golden.define();
  await pipeline.start();
  await golden.insert(rows);
  await golden.untilHandled(...Object.keys(rows).map(Number));
}

async function skip(golden: RecoveryPipeline, rows: Rows): Promise<void> {
  await golden.insert(rows);
  await using pipeline = golden.define();
  await pipeline.offset.set('now');
}
