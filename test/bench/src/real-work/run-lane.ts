import type { Reading } from '../readers/reading.js';
import { ReadingRecord } from '../readers/reading-record.js';
import { runBare } from './bare-lane.js';
import { connectEffects } from './effects-database.js';
import type { RealWorkSettings } from './lane.js';
import { runPipeline } from './pipeline-lane.js';
import { runQueue } from './queue-lane.js';
import { runRelease } from './release-lane.js';

/** Runs in the measuring process. An event counts as seen once its effect has committed. */
export async function runLane(settings: RealWorkSettings): Promise<Reading> {
  const { lane } = settings;
  const record = new ReadingRecord(settings);
  await using effects = connectEffects(settings.url);
  if (lane.kind === 'release') return await runRelease(lane, settings, effects, record);
  if (lane.kind === 'bulk' || lane.kind === 'loop') await runBare(lane, settings, effects, record);
  else if (lane.kind === 'queue') await runQueue(lane, settings, effects, record);
  else await runPipeline(lane, settings, effects, record);
  return record.reading();
}
