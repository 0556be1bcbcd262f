import type { Offset } from '@strandline/core';
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { offsetsWith } from '../../kit/src/offsets-with.js';
import { waitUntil } from '../../kit/src/wait-until.js';
import { PIPELINE, type ProgressFixture, type StoredPipeline } from '../fixtures.js';
import { insertOf, RecoveryPipeline, untilParked } from '../recovery-pipeline.js';
import { assertContains, deliver, skip, stored, type Stage } from './stage.js';

/** Has a release store checkpoints, generations and the notes of gaps. */
export async function progressFixture(stage: Stage): Promise<ProgressFixture> {
  return { crashed: await stage.play(crashed), moved: await stage.play(moved), ...(await stage.play(gaps)) };
}

/**
 * Row 1 precedes the checkpoint. Rows 2 and 3 have settled since, which only the offset's field `ahead` records. The stores are
 * copied while the commit of that offset has not returned, which is what a crash at that moment would leave.
 */
async function crashed(golden: RecoveryPipeline): Promise<StoredPipeline> {
  const { db, storage } = golden;
  const signals = new EventEmitter();
  const positions = new Map<string, string>();
  let isArmed = false;
  const memory = db.library.memoryOffsets({ storage });
  const deadLetters = golden.store();
  await using pipeline = golden.define({
    deadLetters,
    offsets: offsetsWith(memory, {
      async commit(name, offset) {
        const crashes = isArmed && 'ahead' in offset.identity;
        const result = await memory.commit(name, offset);
        if (!crashes) return result;
        isArmed = false;
        const copied = once(signals, 'copied');
        signals.emit('crashed', offset);
        await copied;
        return result;
      },
    }),
    // Rows 2 and 3 must settle between two commits.
    commitInterval: 2_000,
    handle({ id, position }) {
      positions.set(id, position);
      isArmed = id === '3';
    },
  });
  await pipeline.start();
  // A commit goes without a checkpoint only within a few seconds of one that the same session has saved.
  await golden.insert({ 1: 'a' });
  await waitUntil('the offset names a checkpoint after 1', async () => {
    const checkpoint = (await deadLetters.checkpoints?.load(PIPELINE))?.checkpoint;
    const { checkpoint: named, ahead } = storage.get(PIPELINE)?.identity ?? {};
    const recorded = await db.run('select 1 from strandline_history_segments having sum(entries) = 1');
    return (
      recorded.length === 1 &&
      named === checkpoint?.id &&
      ahead === undefined &&
      checkpoint?.identity['lastEvent']
    );
  });
  positions.clear();
  const crash = once(signals, 'crashed', { signal: AbortSignal.timeout(20_000) });
  // A test cannot commit at a given LSN, so the settled range gets a whole segment for it to commit in.
  for (let n = 0; db.kind === 'postgres' && n < 2; n += 1) await db.switchWal();
  await golden.insert({ 2: 'a', 3: 'a' });
  const [offset] = (await crash) as [Offset];
  try {
    const { completed } = JSON.parse(offset.identity['ahead'] ?? '') as Pick<Offset, 'completed'>;
    assert.deepEqual([offset.completed.length, completed.length], [0, 1]);
    const owner = await deadLetters.checkpoints?.load(PIPELINE);
    const log = {
      after: owner?.checkpoint?.watermark ?? assert.fail('no checkpoint'),
      events: [...positions].map(([id, position]) => ({ insert: insertOf(id, 'a'), position })),
      through: completed[0]?.last ?? '',
    };
    const fixture = await stored(golden);
    // A test writes these rows through the log.
    const dump = fixture.dump.filter((statement) => !/^insert into outbox .*\([23],/.test(statement));
    assert.equal(dump.length, fixture.dump.length - 2);
    return { ...fixture, dump, log };
  } finally {
    signals.emit('copied');
  }
}

/**
 * On a first server, rows 1 and 3 were delivered, 2 was parked, and 4 and 5 were never read. The database was then loaded into
 * a server with an unrelated log, where a repair delivered 4 and parked 5, and the log delivered 6. The first log is the
 * longer one, so its positions would seem to lie ahead in the second.
 */
async function moved(first: RecoveryPipeline, stage: Stage): Promise<StoredPipeline> {
  const { db } = first;
  await db.run('create table filler (n int)');
  if (db.kind === 'postgres') for (let n = 0; n < 8; n += 1) await db.switchWal();
  else for (let n = 0; n < 500; n += 1) await db.run('insert into filler values (1)');
  await db.run('drop table filler');
  {
    first.failing = ['2'];
    await using pipeline = first.define();
    await pipeline.start();
    await first.insert({ 1: 'a', 2: 'bad', 3: 'b' });
    await first.untilHandled(1, 3);
    await untilParked(pipeline, 1);
  }
  await first.insert({ 4: 'a', 5: 'bad' });
  const { dump } = await stored(first);
  return stage.play(async (second) => {
    const golden = new RecoveryPipeline(second.db, first.storage);
    if (db.kind === 'postgres')
      await second.db.run(`create publication strandline_${PIPELINE} for table outbox`);
    {
      await using pipeline = golden.define();
      assert.equal((await pipeline.repair({ review: () => undefined })).state, 'completed');
    }
    await deliver(golden, { 6: 'a' });
    assert.deepEqual(golden.live, ['4', '6']);
    const fixture = await stored(golden);
    assertContains(fixture, /generation:\d/, /snapshot:\[earlier log\]/);
    if (db.kind === 'postgres') assertContains(fixture, /reserved:\{watermark/);
    return fixture;
  }, dump);
}

/**
 * Three states of one pipeline.
 *
 * - `openGaps`: the log lost row 2, and an automatic repair delivered it. An operator moved the offset past 4, and later past 6,
 *   where no owner has started yet. Rows 1, 3 and 5 came from the log.
 * - `doubtful`: row 5 was deleted, so the repair of 4 and 6 has left a doubt.
 * - `accepted`: an operator has accepted that doubt.
 */
async function gaps(
  golden: RecoveryPipeline,
): Promise<Pick<ProgressFixture, 'openGaps' | 'doubtful' | 'accepted'>> {
  await deliver(golden, { 1: 'a' });
  await golden.insert({ 2: 'a' });
  await golden.db.loseLog();
  {
    await using pipeline = golden.define({ onGap: 'repair' });
    await pipeline.start();
    await golden.untilHandled(2);
  }
  await deliver(golden, { 3: 'a' });
  const beforeOpenGaps = golden.events.at(-1)?.position ?? assert.fail('no event');
  await skip(golden, { 4: 'b' });
  await deliver(golden, { 5: 'a' });
  await skip(golden, { 6: 'b' });
  const openGaps = { beforeOpenGaps, ...(await stored(golden)) };
  assertContains(openGaps, /state:repaired/, /state:open/, /number:1,at/, /revision:0,savedAt/);

  await golden.db.run('delete from outbox where id = 5');
  {
    await using pipeline = golden.define();
    assert.equal((await pipeline.repair({ review: () => undefined })).verdict, 'unknown');
  }
  const doubtful = await stored(golden);
  assertContains(doubtful, /code:deleted-rows/);

  await using pipeline = golden.define();
  await pipeline.verify({ accept: true });
  const accepted = await stored(golden);
  assertContains(accepted, /isAccepted:true/);
  return { openGaps, doubtful, accepted };
}
