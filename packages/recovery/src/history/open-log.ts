import type { LogReader, LogReaderRequest, OffsetSeed, Source, SourceIdentity } from '@strandline/core';
import { isDiscarded, isSameServer, PipelineError } from '@strandline/delivery';

/** Opens the log for a replay that reads up to `end`. Throws if a failover has lost that end, because the reader would wait for it. */
export async function openUpTo(
  source: Source,
  request: LogReaderRequest,
  end: OffsetSeed,
): Promise<LogReader> {
  const log = await source.reader(request);
  try {
    await requireEnd(source, request, end, log.identity);
    return log;
  } catch (error) {
    await log.close();
    throw error;
  }
}

/**
 * Throws `REPLAY_INCOMPLETE` if the end of a range was fixed on a former server, and the present one lacks it, or does not guarantee
 * that its log has the same events up to there.
 */
export async function requireEnd(
  source: Source,
  request: Omit<LogReaderRequest, 'from'>,
  end: OffsetSeed,
  present: SourceIdentity,
): Promise<void> {
  if (isSameServer(present, end.identity)) return;
  if (await isDiscarded(source, request, end).catch(() => true))
    throw rangeChangedError('A failover has discarded the end of the range.');
  if ((await (await source.recovery?.(request))?.isUnproven?.(end)) === true)
    throw rangeChangedError('The server has changed, and its log may have other events in the range.');
}

export function rangeChangedError(problem: string): PipelineError {
  const remedy = 'Once the pipeline runs, start the replay from the beginning with restart (--restart).';
  return new PipelineError('REPLAY_INCOMPLETE', problem, remedy);
}
