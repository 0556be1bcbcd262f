import type { LogReader, LogReaderRequest, OffsetSeed, Source } from '@strandline/core';
import { isDiscarded, isSameServer, PipelineError } from '@strandline/delivery';

/** Opens the log for a replay that reads up to `end`. Throws if a failover has lost that end, because the reader would wait for it. */
export async function openUpTo(
  source: Source,
  request: LogReaderRequest,
  end: OffsetSeed,
): Promise<LogReader> {
  const log = await source.reader(request);
  const isLost =
    !isSameServer(log.identity, end.identity) && (await isDiscarded(source, request, end).catch(() => true));
  if (!isLost) return log;
  await log.close();
  throw rangeChangedError('A failover has discarded the end of the range.');
}

export function rangeChangedError(problem: string): PipelineError {
  const remedy = 'Once the pipeline runs, start the replay from the beginning with restart (--restart).';
  return new PipelineError('REPLAY_INCOMPLETE', problem, remedy);
}
