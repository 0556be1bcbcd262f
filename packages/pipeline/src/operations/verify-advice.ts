import {
  advise,
  joined,
  pasteable,
  remedyOf,
  strandline,
  type Remedy,
  type StrandlineError,
} from '@strandline/core';
import { problemOf } from '@strandline/delivery';
import { acceptingChanged, type Doubt, type RepairReport, type VerifyReport } from '@strandline/recovery';

const REPAIR = strandline('verify', '--repair');
const ACCEPT = strandline('verify', '--accept');
/** A doubt is stored as a text, which may name these commands. */
const IN_DOUBTS = joined([ACCEPT, strandline('verify', '--repair', '--accept')]);

const UNFINISHED: Readonly<Record<Exclude<RepairReport['state'], 'completed'>, Remedy>> = {
  interrupted: advise`The repair was interrupted. Run ${REPAIR} again, or start the pipeline.`,
  paused: advise`The pipeline is paused, or an unfinished replay holds all keys. Start the pipeline, which delivers the rest when that has ended. ${strandline('status')} says how to end it.`,
  blocked: advise`The remaining rows wait for keys that are held or have failed. Start the pipeline, which delivers them when their keys are free. ${strandline('status')} says what each key needs.`,
};

/**
 * Adds the next step to a report.
 *
 * @param refusal the error with which a start would stop
 */
export function withAdvice(
  report: VerifyReport,
  refusal: StrandlineError | null,
  pipeline: string,
): VerifyReport {
  const { gap, missing, undeliverable, doubts } = report;
  const repair = advise`Stop the pipeline, run ${REPAIR}, and start it again.`;
  const isSound =
    gap === null && missing === undeliverable && !doubts.some(({ code }) => code === 'other-environment');
  const remedy = isSound ? forDoubts(doubts) : forChanged(report, remedyOf(refusal ?? repair));
  const causeCode = refusal?.causeCode ?? refusal?.code ?? gap?.code;
  const cause = causeCode !== undefined && { causeCode, gap: gap && { ...gap, causeCode } };
  return pasteable({ ...withPasteable(report, pipeline), ...cause, ...remedy }, pipeline);
}

/** The report that precedes a repair needs no remedy, and no cause, which would cost a dry start and its logins. */
export function withPasteable(report: VerifyReport, pipeline: string): VerifyReport {
  return {
    ...report,
    doubts: pasteableDoubts(report.doubts, pipeline),
    risks: report.risks.map((risk) => withFlags(risk, pipeline, acceptingChanged(report.changed ?? 0))),
  };
}

export function withRepairAdvice(report: RepairReport, pipeline: string): RepairReport {
  const { state, doubts } = report;
  const remedy = state === 'completed' ? forDoubts(doubts) : UNFINISHED[state];
  return pasteable({ ...report, doubts: pasteableDoubts(doubts, pipeline), ...remedy }, pipeline);
}

function forChanged({ changed }: VerifyReport, repair: Remedy): Remedy {
  if (changed === undefined) return repair;
  const other = advise`A repair delivers the changed rows as new events. If they are the recorded events, ${acceptingChanged(changed)}`;
  return joined([repair, other], '\n');
}

/**
 * Adds the stops at reused ids that no operator has answered. A comparison counts such a row as pending.
 *
 * @param report has its advice already
 */
export function withReuses<Report extends VerifyReport | RepairReport>(
  report: Report,
  stops: readonly StrandlineError[],
  pipeline: string,
): Report {
  const [first] = stops;
  if (first === undefined) return report;
  const added = stops.map((stop): Doubt => ({ code: 'reused-ids', problem: problemOf(stop) }));
  const known = new Set(report.doubts.map(({ problem }) => problem));
  const doubts = [...report.doubts, ...added.filter(({ problem }) => !known.has(problem))];
  if (report.verdict === 'missing') return { ...report, doubts };
  return { ...report, doubts, verdict: 'unknown', ...pasteable(remedyOf(first), pipeline) };
}

function forDoubts(doubts: readonly Doubt[]): Remedy | null {
  return doubts.length === 0 ? null : advise`Check your own records, then run ${ACCEPT}.`;
}

function pasteableDoubts(doubts: readonly Doubt[], pipeline: string): readonly Doubt[] {
  return doubts.map((doubt) => ({ ...doubt, problem: withFlags(doubt.problem, pipeline) }));
}

function withFlags(text: string, pipeline: string, ...named: readonly Remedy[]): string {
  return pasteable({ ...joined([IN_DOUBTS, ...named]), remedy: text }, pipeline).remedy;
}
