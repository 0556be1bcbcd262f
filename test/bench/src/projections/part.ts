import { randomUUID } from 'node:crypto';
import { startAdmin } from 'strandline/admin';
import { readerOf, type Stage } from '../benchmarks/stage.js';
import { connectAdmin } from '../databases/admin-session.js';
import { check } from '../readers/check.js';
import { QUIET } from '../readers/pipeline-parts.js';
import { ReadingRecord } from '../readers/reading-record.js';
import type { Figure } from '../report/figure.js';
import { ClosedLoop } from './closed-loop.js';
import { defineProjection } from './define.js';
import { OwnerEvents } from './owner-events.js';
import { rateDuringReplay, rebuildRate } from './replaying.js';
import { rateWithWaiters, waitLatency } from './waiting.js';

/** Keys, as a share of `--rows`. */
const SHARE = 0.5;

/** `waitFor` and a replay of many keys. This process is the pipeline's owner throughout, and also writes the outbox. */
export async function projectionsPart(stage: Stage): Promise<Figure[]> {
  const keys = Math.round(stage.rows * SHARE);
  const options = { name: 'projections', rows: 0, perTransaction: 1, keys, payload: 'json' } as const;
  await using backlog = await stage.database.createBacklog(options);
  await using sql = await connectAdmin(backlog.url);
  return await backlog.withReader(async (reader) => {
    const settings = { ...readerOf(stage, backlog, reader), offsets: stage.offsets };
    const record = new ReadingRecord(settings);
    const loop = new ClosedLoop(sql, backlog.url, keys);
    const owner = new OwnerEvents(keys, (key, ordinal) => {
      record.see(key, ordinal);
      loop.see(key, ordinal);
    });
    await using pipeline = defineProjection(settings, owner.see);
    const token = randomUUID();
    await using admin = await startAdmin({
      pipelines: [pipeline],
      address: '127.0.0.1:0',
      waitToken: token,
      log: QUIET,
    });
    const route = { url: new URL(`/api/v1/pipelines/${reader}/wait`, admin.url).href, token, keys };
    await pipeline.start();

    const measure = async (): Promise<Figure[]> => {
      stage.progress('projections: an event for each key');
      await loop.deliver(keys);
      stage.progress('projections: a replay of every tenth key');
      const replay = await rateDuringReplay(loop, owner, settings);
      stage.progress('projections: that rebuild beside a replay of all keys');
      const rebuild = await rebuildRate(settings);
      const waiters = await rateWithWaiters(stage, loop, route);
      stage.progress('projections: the latency of waitFor');
      return [...(await waitLatency(loop, route)), ...waiters, ...replay, ...rebuild];
    };
    const stopped = pipeline.finished.then(() => Promise.reject(new Error('The pipeline stopped early.')));
    const figures = await Promise.race([measure(), stopped]);
    check('projections', record.reading(), await backlog.count());
    return figures;
  });
}
