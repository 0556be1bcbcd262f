import assert from 'node:assert/strict';
import type { RecoveryFixture } from '../fixtures.js';
import { untilParked, type RecoveryPipeline } from '../recovery-pipeline.js';
import { ageHistory, assertContains, deliver, skip, stored, untilExpired, type Stage } from './stage.js';

/** Has a release store a history with gaps and repairs, and leave work unfinished. */
export async function recoveryFixture(stage: Stage): Promise<RecoveryFixture> {
  return { replaying: await stage.play(replaying), repairing: await stage.play(repairing) };
}

/**
 * Row 1 predates the history, 2 and 3 have expired from it, 4 and 5 were repaired, and 8 and 9 are dead letters. A replay of the
 * key a has failed at 7. The key held is held, and the pipeline is paused.
 */
async function replaying(golden: RecoveryPipeline): Promise<RecoveryFixture['replaying']> {
  await golden.insert({ 1: 'a' });
  await deliver(golden, { 2: 'a', 3: 'b' });
  await ageHistory(golden);
  await skip(golden, { 4: 'a', 5: 'b' });
  {
    await using pipeline = golden.define();
    assert.equal((await pipeline.repair()).state, 'completed');
  }
  await using pipeline = golden.define();
  await pipeline.start();
  await untilExpired(golden);
  const { position: replayFrom } = await pipeline.bookmark('replay');
  await golden.insert({ 6: 'a', 7: 'a' });
  await golden.untilHandled(6, 7);
  golden.failing = ['7', '8'];
  const replay = await pipeline.replay({ from: { position: replayFrom }, key: 'a' });
  await assert.rejects(replay.finished, { code: 'REPLAY_FAILED' });
  await golden.insert({ 8: 'bad', 9: 'bad', 10: 'b' });
  await golden.untilHandled(10);
  await untilParked(pipeline, 2);
  await pipeline.control.hold('held', { by: 'operator', note: 'a customer asked' });
  await pipeline.control.pause({ by: 'operator', note: 'maintenance' });
  await pipeline.stop();
  return { replayFrom, ...assertContains(await stored(golden), /sampleKeys:/) };
}

/** A repair of the rows 2 to 5 has delivered 2 and 4. The others belong to a held key. */
async function repairing(golden: RecoveryPipeline): Promise<RecoveryFixture['repairing']> {
  await deliver(golden, { 1: 'a' });
  await skip(golden, { 2: 'a', 3: 'held', 4: 'a', 5: 'held' });
  await using pipeline = golden.define();
  await pipeline.control.hold('held', { by: 'operator' });
  assert.equal((await pipeline.repair()).state, 'blocked');
  await pipeline.stop();
  return assertContains(await stored(golden), /marks of repair:/);
}
