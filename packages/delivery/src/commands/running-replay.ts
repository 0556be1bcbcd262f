import type { InstanceReport, PipelineOffsets } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { NAMED_HANDLERS } from '../state/replay-holds.js';
import { PipelineError } from '../support/errors.js';

/** Milliseconds. A run looks at its holds every second, and the report of one that was killed expires within six. */
const PATIENCE = 12_000;
const POLL_INTERVAL = 100;

interface Host {
  readonly name: string;
  readonly offsets: PipelineOffsets;
}

/** A process that is running this replay or rebuild, if there is one. */
export async function processOf(
  { name, offsets }: Host,
  replay: string,
): Promise<InstanceReport | undefined> {
  const reports = await offsets.instances.list(name + NAMED_HANDLERS);
  return reports.find(({ details }) => Reflect.get(Object(details), 'replay') === replay);
}

/**
 * Waits until a run that has lost its holds has ended its handler calls. Only then may its keys be released, or a live event
 * would be handled beside a replayed one of the same key. Throws `REPLAY_BUSY`.
 */
export async function replayEnded(host: Host, replay: string): Promise<void> {
  for (const since = performance.now(); ;) {
    const running = await processOf(host, replay);
    if (running === undefined) return;
    if (performance.now() - since >= PATIENCE)
      throw new PipelineError(
        'REPLAY_BUSY',
        `The replay ${replay} was told to stop, but is still running in the process ${String(running.pid)} on ${running.host}. Its keys stay held.`,
        'Wait until its handler calls have ended, or stop that process. Then release the keys again.',
      );
    await pause(POLL_INTERVAL);
  }
}
