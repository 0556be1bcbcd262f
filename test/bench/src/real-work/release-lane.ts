import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, PermanentError, type Pipeline } from 'strandline';
import { FaultError } from '../readers/check.js';
import { SILENT } from '../readers/pipeline-parts.js';
import { now, type Reading } from '../readers/reading.js';
import type { ReadingRecord } from '../readers/reading-record.js';
import type { EffectsDatabase } from './effects-database.js';
import type { RealWorkSettings, ReleaseLane } from './lane.js';
import { ACROSS_KEYS, commonOptions, pipelineFor } from './pipeline-lane.js';

/** Milliseconds between checks of the status. */
const POLL_INTERVAL = 20;

/** Parks the whole backlog. It runs in a process of its own, so that its memory does not count towards the release. */
export async function parkAll(settings: RealWorkSettings): Promise<null> {
  await using pipeline = definePipeline({
    ...commonOptions(settings),
    log: SILENT,
    batch: ACROSS_KEYS,
    handle(events, ctx) {
      const error = new PermanentError('Not yet.');
      for (const event of events) ctx.fail(event, error);
    },
  });
  await pipeline.start();
  await until(pipeline, () => pipeline.status().settled >= settings.rows);
  return null;
}

/** The clock runs from the operator's command until every key is live again. */
export async function runRelease(
  { of }: ReleaseLane,
  settings: RealWorkSettings,
  effects: EffectsDatabase,
  record: ReadingRecord,
): Promise<Reading> {
  await using pipeline = pipelineFor(of, settings, effects, record);
  await pipeline.start();
  const { parked } = pipeline.status();
  if (parked !== settings.keys)
    throw new FaultError(`${String(parked)} keys were parked before the release.`);
  record.start();
  await pipeline.deadLetters?.retry();
  await Promise.race([record.allSeen, pipeline.finished]);
  if (record.seen === settings.rows) await until(pipeline, () => pipeline.status().parked === 0);
  return { ...record.reading(), endedAt: now() };
}

async function until({ finished }: Pipeline, isDone: () => boolean): Promise<void> {
  while (!isDone()) await Promise.race([sleep(POLL_INTERVAL), finished]);
}
