import assert from 'node:assert/strict';
import { waitUntil } from '../../kit/src/wait-until.js';
import type { PlansFixture, StoredPipeline } from '../fixtures.js';
import { keyReplay, START_FROM, untilParked, type RecoveryPipeline } from '../recovery-pipeline.js';
import { assertContains, deliver, stored, type Stage } from './stage.js';

/** Has a release store the records from which replays are planned, and plans that it has not finished. */
export async function plansFixture(stage: Stage): Promise<PlansFixture> {
  return {
    marked: await stage.play(marked),
    replayingKeys: await stage.play(replayingKeys),
    catchingUp: await stage.play(catchingUp),
  };
}

/**
 * Rows 1 and 4 were delivered. Row 2 was discarded, and its dead letter is deleted, so only the history's mark says so. Row 3
 * has no key, and waits as an undeliverable dead letter.
 */
async function marked(golden: RecoveryPipeline): Promise<StoredPipeline> {
  golden.failing = ['2'];
  {
    await using pipeline = golden.define({ onUndeliverable: 'park' });
    await pipeline.start();
    // A dead letter keeps the stack of its error, which would name the checkout's folder.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    await golden.insert({ 1: 'a', 2: 'bad', 3: null });
    await untilParked(pipeline, 2);
    Error.stackTraceLimit = stackTraceLimit;
    assert.equal(await pipeline.deadLetters?.discard('bad'), 1);
  }
  {
    await using pipeline = golden.define({ onUndeliverable: 'park' });
    await pipeline.start();
    await golden.insert({ 4: 'a' });
    await golden.untilHandled(4);
    const letters = 'select 1 from strandline_dead_letters';
    await waitUntil(
      'the discarded letter is deleted',
      async () => (await golden.db.run(letters)).length === 1,
    );
  }
  const fixture = await stored(golden);
  assertContains(fixture, /reason:undeliverable/);
  return fixture;
}

/**
 * `keyReplay` has found its first key incomplete, finished the key a, and failed at row 4 of the key b, which stays held. It has
 * not taken the key e from its list.
 */
async function replayingKeys(golden: RecoveryPipeline): Promise<PlansFixture['replayingKeys']> {
  // The first group has as many keys as the concurrency, and the second at most eight times as many.
  const fillers = { 11: 'f', 12: 'g', 13: 'h', 14: 'i' };
  await deliver(golden, { 1: 'a', 2: 'a', 3: 'b', 4: 'b', 5: 'c', 6: 'd', 7: 'e', ...fillers });
  golden.failing = ['4'];
  {
    await using pipeline = golden.define({ concurrency: 1 });
    await assert.rejects((await pipeline.replay(keyReplay(fillers))).finished, { code: 'REPLAY_FAILED' });
  }
  const { replayed } = golden;
  assert.ok(['1', '2', '3'].every((id) => replayed.includes(id)) && !replayed.includes('7'));
  const fixture = await stored(golden);
  assertContains(fixture, /failed:\[b\],reportPages:1/);
  return { replayed, fillers, ...fixture };
}

/**
 * The pipeline starts from the history of another, whose rows were committed in the order 1, 5, 3, 2, 4. It has delivered 1
 * and 3. The others belong to a held key.
 */
async function catchingUp(golden: RecoveryPipeline): Promise<PlansFixture['catchingUp']> {
  {
    await using origin = golden.define({ name: START_FROM.pipeline });
    await origin.start();
    for (const row of [{ 1: 'a' }, { 5: 'held' }, { 3: 'a' }, { 2: 'held' }, { 4: 'held' }])
      await golden.insert(row);
    await golden.untilHandled(1, 2, 3, 4, 5);
  }
  const transactions = Object.fromEntries(golden.events.map(({ id, transaction }) => [id, transaction]));
  golden.live.length = 0;
  {
    await using pipeline = golden.define({ startFrom: START_FROM });
    await pipeline.control.hold('held', { by: 'operator' });
    await pipeline.start();
    await golden.untilHandled(1, 3);
  }
  const fixture = await stored(golden);
  assertContains(fixture, /events:5,isOver:false/);
  return { transactions, ...fixture };
}
