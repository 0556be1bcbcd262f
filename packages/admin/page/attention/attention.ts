import type { PipelineResponse, StrandResponse } from '@strandline/admin';
import { withButtons } from '../text/buttons.ts';
import { amount, lagEvents } from '../text/numbers.ts';
import { seconds, span } from '../text/times.ts';

/** A problem of the pipeline, in the console's words. */
export interface Concern {
  readonly severity: string;
  /** Its code, and those of its consequences. */
  readonly codes: readonly string[];
  readonly what: string;
  /** The error behind it. */
  readonly why: string | null;
  /** What to do, or what happens next. */
  readonly next: string;
  /** That step is “Retry all”. */
  readonly retriesAll: boolean;
  /** The view with the details; null for an outage, where there is nothing to look for. */
  readonly leadsTo: 'oldest' | 'failing' | 'held' | 'letters' | 'health' | null;
}

/** The view that has more about a problem. The default is the health view. */
const VIEWS: Readonly<Record<string, Concern['leadsTo']>> = {
  NOTHING_SUCCEEDS: 'failing',
  KEYS_FAILING: 'failing',
  KEYS_HALTED: 'failing',
  STALLED: 'oldest',
  BACKLOG_GROWING: 'oldest',
  HANDLERS_HUNG: 'oldest',
  GROUPS_STARVING: 'oldest',
  READING_PAUSED: 'oldest',
  KEYS_HELD: 'held',
  KEYS_PARKED: 'letters',
  KEYS_CATCHING_UP: 'letters',
  DEAD_LETTERS_FULL: 'letters',
};

export function concernsOf({ rootCauses }: PipelineResponse): Concern[] {
  return rootCauses.map(({ code, consequences, severity, message, error, action, commands, isOutage }) => ({
    severity,
    codes: [code, ...consequences],
    what: sentence(message),
    why: error,
    next: sentence(withButtons(action, commands)),
    retriesAll: commands?.some(({ args }) => args[0] === 'retry-all') === true,
    leadsTo: isOutage ? null : (VIEWS[code] ?? 'health'),
  }));
}

export function hasOutage({ rootCauses }: PipelineResponse): boolean {
  return rootCauses.some(({ isOutage }) => isOutage);
}

/** Describes the events and the offset that the first event of a strand blocks. */
export function blockedText({ holdsUp: { behind, watermark } }: StrandResponse): string | null {
  const texts = [
    ...(behind > 0 ? [`${amount(behind, 'later event')} of this key`] : []),
    ...(watermark === null
      ? []
      : [`the offset (${span(watermark.spans)} behind, ${amount(watermark.unsettled, 'unsettled event')})`]),
  ];
  return texts.length === 0 ? null : texts.join(' and ');
}

export function verdictOf(pipeline: PipelineResponse): {
  readonly tone: 'good' | 'warn' | 'bad' | 'calm';
  readonly text: string;
} {
  const problems = pipeline.rootCauses.filter(({ severity, isOutage }) => severity !== 'info' || isOutage);
  const [worst] = problems;
  const others = problems.filter(({ isOutage }) => !isOutage);
  if (worst?.code === 'PAUSED')
    return { tone: worst.severity === 'critical' ? 'bad' : 'warn', text: 'Paused by an operator' };
  if (others[0]?.severity === 'critical')
    return {
      tone: 'bad',
      text:
        worst?.code === 'NOTHING_SUCCEEDS'
          ? 'No events are being delivered'
          : 'The pipeline needs attention now',
    };
  const isPartial = problems.every(({ code, isOutage }) => !isOutage || code.startsWith('GROUPS_'));
  if (hasOutage(pipeline))
    return {
      tone: worst?.severity === 'critical' ? 'bad' : 'warn',
      text: `${isPartial ? 'Some groups are waiting' : 'Waiting'} for calls to succeed again${others.length === 0 ? '' : `; ${amount(others.length, 'other problem needs', 'other problems need')} attention`}`,
    };
  if (worst !== undefined)
    return { tone: 'warn', text: `${amount(problems.length, 'problem needs', 'problems need')} attention` };
  const { oldest } = pipeline.look;
  const pending = lagEvents(pipeline.look);
  if (pending === 0) return { tone: 'good', text: 'All events read so far are settled' };
  return {
    tone: 'good',
    text: `Running: the oldest of ${amount(pending, 'pending event')} is ${seconds(oldest?.age)} old`,
  };
}

function sentence(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}${/[.;]$/.test(text) ? '' : '.'}`;
}
