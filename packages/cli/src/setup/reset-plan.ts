import { pasteable, strandline } from '@strandline/core';
import { internalsOf, type Pipeline } from '@strandline/pipeline';
import { isOfDatabase } from '../init/report.js';
import { examine } from '../inspect/examine.js';
import { query, valueOf } from '../inspect/query.js';
import { amount, printable } from '../output/text.js';

/** Milliseconds for each count. A copy of production can have a large outbox. */
const COUNT_TIMEOUT = 60_000;

/** What a reset would discard of one pipeline. `setup --reset --json` prints this object. */
export interface ResetPlan {
  readonly pipeline: string;
  /** Committed events that are neither handled nor dead letters; null if they cannot be counted. */
  readonly undelivered: number | null;
  /** Waiting and skipped ones; null if the SQL store cannot be read. */
  readonly deadLetters: number | null;
  /** Whether a start would pass the checks of the database without the reset. */
  readonly canContinue: boolean;
  /** The first of those checks that fails. */
  readonly obstacle: string | null;
  /** It cannot continue, but `verify --repair` would let it. */
  readonly canRepair: boolean;
}

/** Changes nothing. A database that needs a reset often lacks tables or grants, so each part may be unknown. */
export async function planReset(pipeline: Pipeline): Promise<ResetPlan> {
  const { name, deadLetters } = pipeline;
  const { findings } = await examine(pipeline);
  const failure = findings.find((finding) => finding.result === 'fail' && isOfDatabase(finding));
  const count = async <T>(ask: (signal: AbortSignal) => Promise<T>): Promise<T | null> =>
    valueOf(await query(ask, COUNT_TIMEOUT));
  const letters = deadLetters && (await count(() => deadLetters.counts()));
  // The log also has the events whose rows the application has deleted. The table also has those that the log has lost.
  const inLog = await count(async (signal) => (await internalsOf(pipeline)?.unreadEvents(signal)) ?? null);
  const report = await count((signal) => pipeline.verify({ signal }));
  const needsFailover = failure?.commands?.some(({ args }) => args.includes('--failover')) === true;
  const counts = [inLog, report && report.pending + report.missing].filter((one) => one !== null);
  return {
    pipeline: name,
    undelivered: counts.length === 0 ? null : Math.max(...counts),
    deadLetters: deadLetters === null ? 0 : letters && letters.waiting + letters.skipped,
    canContinue: failure === undefined,
    obstacle: failure?.found ?? null,
    canRepair: failure !== undefined && report !== null && report.gap !== null && !needsFailover,
  };
}

export function resetPlanText(plans: readonly ResetPlan[], address: string): string {
  const lines = plans.flatMap(({ pipeline, undelivered, deadLetters, obstacle, canRepair }) => [
    `  ${pipeline}: ${counted(undelivered, 'undelivered event')}, ${counted(deadLetters, 'dead letter')}, and its history`,
    obstacle === null
      ? '    It can continue without a reset.'
      : `    It cannot continue as it is: ${obstacle}`,
    ...(canRepair
      ? [
          `    To keep its events, run ${pasteable(strandline('verify', '--repair'), pipeline).remedy} instead.`,
        ]
      : []),
  ]);
  if (plans.length > 1) lines.push('To reset only one of them, add --pipeline with its name.');
  return `A reset discards in ${printable(address)}:\n${lines.map(printable).join('\n')}\n\n`;
}

function counted(count: number | null, noun: string): string {
  return count === null ? `an unknown number of ${noun}s` : amount(count, noun);
}
