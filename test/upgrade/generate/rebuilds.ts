import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { OutboxEvent } from 'strandline';
import { waitUntil } from '../../kit/src/wait-until.js';
import type { RebuildsFixture, StoredPipeline } from '../fixtures.js';
import {
  KEY_REBUILD,
  OUTBOX_DDL,
  untidyJson,
  untilParked,
  type RecoveryPipeline,
  type Rows,
} from '../recovery-pipeline.js';
import { ageHistory, assertContains, stored, untilExpired, type Stage } from './stage.js';

/** Has a release store what rebuilds rely on and leave behind. The payloads are in a `json` column. */
export async function rebuildsFixture(stage: Stage): Promise<RebuildsFixture> {
  const outbox = [OUTBOX_DDL.replace('payload text', 'payload json')];
  return {
    failed: await stage.play(failed, outbox),
    ...(await stage.play(interrupted, outbox)),
    expired: await stage.play(expired, outbox),
  };
}

/** Runs the pipeline until it has expired its aged entries, and has handled or parked these new rows. */
async function deliverJson(golden: RecoveryPipeline, rows: Rows, parked = 0): Promise<void> {
  await using pipeline = golden.define();
  await pipeline.start();
  await untilExpired(golden);
  const values = golden.db.kind === 'postgres' ? "$1, $2, 'changed', $3" : "?, ?, 'changed', ?";
  for (const [id, key] of Object.entries(rows))
    await golden.db.run(`insert into outbox values (${values})`, [id, key, untidyJson(id)]);
  const count = Object.keys(rows).length - parked;
  await waitUntil('they are handled', () => golden.live.filter((id) => id in rows).length === count);
  await untilParked(pipeline, parked);
  // The owner raises the version in the background, even of a history that has nothing to convert.
  await waitUntil('the history has its latest version', async () => (await golden.historyVersion()) === 4);
}

/**
 * Rows 3, 4 and 6 were parked when the bookmark deploy was created, and still are. `KEY_REBUILD` has delivered 3 and 4 in place of the live
 * pipeline, and has left the key worse at 6. It has failed at row 2 of the key a, which stays held.
 */
async function failed(golden: RecoveryPipeline): Promise<RebuildsFixture['failed']> {
  golden.failing = ['3', '6'];
  await deliverJson(golden, { 1: 'a', 2: 'a', 3: 'bad', 4: 'bad', 5: 'worse', 6: 'worse', 7: 'b' }, 3);
  golden.failing = ['2', '6'];
  await using pipeline = golden.rebuildable({ concurrency: 1 });
  await pipeline.bookmarks.create('deploy');
  await assert.rejects((await pipeline.rebuild(KEY_REBUILD)).finished, { code: 'REPLAY_FAILED' });
  await pipeline.stop();
  const fixture = assertContains(await stored(golden), /backlog:/, /strict:true/, /causes:.*warehouse/);
  const runs = [...(await golden.notes())].flatMap(([list, note]) =>
    list.startsWith('rebuilt:') ? ((JSON.parse(note) as { run?: string }).run ?? []) : [],
  );
  return { run: runs[0] ?? assert.fail('no key was left'), ...fixture };
}

/**
 * Two states of a rebuild of all keys. Rows 1 and 2 have expired from the history, so it reads them from the table.
 *
 * - `killed`: the stores are copied during its call for 4, with its hold, its heartbeat and its pin, which is what a kill at that
 *   moment would leave.
 * - `stopped`: it was interrupted, and has finished that call. It has not delivered 5.
 */
async function interrupted(golden: RecoveryPipeline): Promise<Pick<RebuildsFixture, 'killed' | 'stopped'>> {
  await deliverJson(golden, { 1: 'a', 2: 'a' });
  await ageHistory(golden);
  await deliverJson(golden, { 3: 'a', 4: 'a', 5: 'a' });
  const signals = new EventEmitter();
  const reached = once(signals, 'reached', { signal: AbortSignal.timeout(60_000) });
  const positions = new Map<string, string>();
  await using pipeline = golden.rebuildable({
    async handle({ id, position }: OutboxEvent) {
      positions.set(id, position);
      if (id !== '4') return;
      const copied = once(signals, 'copied');
      signals.emit('reached');
      await copied;
    },
  });
  const rebuild = await pipeline.rebuild({});
  await reached;
  let killed: StoredPipeline;
  let stopping: Promise<void>;
  try {
    await waitUntil('its progress is saved', () =>
      [...golden.storage.values()].some(({ watermark }) => watermark === positions.get('3')),
    );
    killed = assertContains(await stored(golden), /insert into strandline_history_holds/, /spoiledBy:/);
    stopping = rebuild.stop();
  } finally {
    signals.emit('copied');
  }
  await stopping;
  assert.deepEqual([...positions.keys()], ['1', '2', '3', '4']);
  return {
    killed,
    stopped: assertContains(await stored(golden), /strict:true,automatic:false,queued:true\}/),
  };
}

/**
 * Rows 1 and 2 have expired from the history, and 1 was deleted afterwards. Only the list of expired keys shows that the key b has
 * lost nothing.
 */
async function expired(golden: RecoveryPipeline): Promise<StoredPipeline> {
  await deliverJson(golden, { 1: 'a', 2: 'c' });
  await ageHistory(golden);
  await deliverJson(golden, { 3: 'a', 4: 'b', 5: 'b' });
  await golden.db.run('delete from outbox where id = 1');
  return assertContains(await stored(golden), /expired keys:/, /expired key digests:/);
}
