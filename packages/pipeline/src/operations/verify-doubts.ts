import { databaseOf, type LogDoubt, type LogReaderRequest } from '@strandline/core';
import { loadProgress, type PipelineConfig } from '@strandline/delivery';
import {
  DoubtError,
  isComparable,
  listsOf,
  NO_COMPARISON,
  OnGap,
  readUnreadIds,
  verdictOf,
  type Doubt,
  type LogDoubts,
  type VerifyReport,
} from '@strandline/recovery';
import { diagnoseSource } from './diagnose-start.js';

/**
 * Notes the doubts with which a start or `setup` would stop. Unlike a comparison, this needs no history and no first start. A step that
 * fails finds nothing, and the comparison reports its cause.
 */
export async function findStartDoubts(
  config: PipelineConfig,
  doubts: LogDoubts,
  { signal, log }: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<void> {
  if (!doubts.areAcceptable) return;
  const request = { pipeline: config.name, signal, log, onDoubt: doubts.note };
  const noteStop = (error: unknown): void => {
    signal.throwIfAborted();
    if (error instanceof DoubtError) doubts.note(error.doubt);
  };
  await new OnGap(config, signal, log).checkIfNew().catch(noteStop);
  if (!isComparable(config) && config.source.recovery !== undefined) doubts.note(NO_COMPARISON);
  if (databaseOf(config.source) === undefined) return;
  const look = async (): Promise<void> => {
    const { offset } = await loadProgress(config);
    await diagnoseSource(config, { ...request, offset, lag: null }, doubts);
    // With a history, the comparison reads this part of the log.
    if (offset === null || listsOf(config) !== undefined) return;
    const { head } = await config.source.inspect(request);
    await readUnreadIds(config, request, head, () => Promise.resolve(), {});
  };
  await look().catch(noteStop);
}

/**
 * The doubts about the log that remain after a comparison, with the comparison's own about hidden tables.
 *
 * @param lacksRows false if the table has shown that no change has added rows
 */
export async function remainingLogDoubts(
  doubts: LogDoubts,
  report: VerifyReport,
  lacksRows: boolean,
): Promise<readonly (LogDoubt & Doubt)[]> {
  const hidden = report.doubts.find(({ code }) => code === 'hidden-tables')?.problem;
  if (hidden !== undefined) doubts.note({ name: hidden, problem: hidden, remedy: '' });
  return (await doubts.load())
    .filter(({ occurrence }) => occurrence === undefined || lacksRows)
    .map((doubt) => ({ ...doubt, code: doubt.name === hidden ? 'hidden-tables' : 'unchecked-log' }));
}

export function asDoubt({ code = 'unchecked-log', problem }: LogDoubt & Partial<Doubt>): Doubt {
  return { code, problem };
}

/** Replaces the comparison's doubt about hidden tables, which may have been accepted, with the remaining ones. */
export function withLogDoubts(
  report: VerifyReport,
  remaining: readonly Doubt[],
  accept: boolean,
): VerifyReport {
  const doubts = [
    ...report.doubts.filter(({ code }) => code !== 'hidden-tables'),
    ...(accept ? [] : remaining),
  ];
  const verdict = verdictOf(report.verdict === 'missing', doubts);
  return { ...report, doubts, verdict, ...(accept && remaining.length > 0 && { accepted: remaining }) };
}

/** The report of an acceptance where no comparison is possible, as before the first start. */
export function uncomparedReport(reason: string, accepted: readonly LogDoubt[]): VerifyReport {
  return {
    verdict: 'unknown',
    doubts: [],
    uncompared: reason,
    accepted: accepted.map(asDoubt),
    table: '',
    rows: 0,
    delivered: 0,
    deadLetters: 0,
    pending: 0,
    preexisting: 0,
    preexistingAt: '',
    unknown: 0,
    missing: 0,
    undeliverable: 0,
    missingRows: [],
    order: '',
    gap: null,
    risks: [],
  };
}
