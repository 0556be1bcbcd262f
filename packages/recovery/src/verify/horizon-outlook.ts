import { StrandlineError, type LogReaderRequest, type Remedy } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { openGaps } from '../coverage/gaps.js';
import { Timeline } from '../history/timeline.js';
import { loadBaseline, loadOffset, openContext, type VerifyContext } from './context.js';
import { CheckedHistory, NoShortcut, readSetting, UNCHECKED } from './horizon.js';
import { isStillUndelivered } from './undelivered-rows.js';

/** Whether a comparison after a failover could use the horizon now, as far as can be told without a scan of the table. */
export interface HorizonOutlook {
  /** The number of rows that the comparison would skip. Null if it would read all rows, for the reason in `problem`. */
  readonly checked: number | null;
  readonly problem: string;
  /** The owner stores or advances the horizon by itself. */
  readonly isExpected: boolean;
  /** The error that has ended the owner's last check. */
  readonly failure?: Remedy & { readonly problem: string };
  /** The rows that the check has found undelivered, unless they have been repaired since. */
  readonly undelivered?: number;
}

/** Null if the database has no horizon. */
export async function horizonOutlook(
  config: PipelineConfig,
  { signal, log }: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<HorizonOutlook | null> {
  const context = await openContext(config, signal, log);
  try {
    return await outlookOf(context);
  } catch (error) {
    if (error instanceof NoShortcut) return { checked: null, problem: error.message, isExpected: false };
    // The pipeline has not run yet, or the store's own checks report why it cannot be read.
    if (error instanceof StrandlineError) return { checked: null, problem: UNCHECKED, isExpected: true };
    throw error;
  } finally {
    await context.outbox.close();
  }
}

async function outlookOf(context: VerifyContext): Promise<HorizonOutlook | null> {
  const { config, source, pipeline, signal, log } = context;
  const setting = await readSetting(context);
  if (setting === null) return null;
  if (typeof setting === 'string') throw new NoShortcut(setting);
  const { stored, problem, hasFailed, failure, undelivered } = setting;
  const found = {
    ...(failure && { failure }),
    ...(undelivered && (await isStillUndelivered(setting, undelivered)) && { undelivered: undelivered.rows }),
  };
  if (stored === null) return { checked: null, problem, isExpected: !hasFailed, ...found };
  const [opening, { watermark }] = [{ pipeline, signal, log }, await loadOffset(context)];
  const timeline = await Timeline.read({ ...config, opening }, await source.inspect(opening));
  CheckedHistory.at(
    stored,
    timeline,
    watermark,
    openGaps(timeline, await loadBaseline(context), watermark, true),
  );
  return { checked: stored.rows, problem: '', isExpected: true, ...found };
}
