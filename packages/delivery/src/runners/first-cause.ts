import { StrandlineError, type LogReaderRequest, type Source } from '@strandline/core';

/**
 * The error to report for a failed attempt to open. An attempt reads the SQL store before it reaches the source, and both are usually
 * in one database. A standby that has lost that database would otherwise blame the dead-letter table from its second attempt on.
 *
 * @param before the error that was reported for the previous attempt
 */
export async function firstCause(
  error: StrandlineError,
  before: StrandlineError | null,
  source: Source,
  request: Pick<LogReaderRequest, 'pipeline' | 'signal' | 'log'>,
): Promise<StrandlineError> {
  if (error.code !== 'LETTERS_UNAVAILABLE' || before?.code.endsWith('_UNREACHABLE') !== true) return error;
  const answer: unknown = await source.inspect(request).catch((failure: unknown) => failure);
  return answer instanceof StrandlineError && answer.code === before.code
    ? (answer as StrandlineError)
    : error;
}
