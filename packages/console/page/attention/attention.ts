import type { PipelineAnswer, StrandAnswer } from '@strandline/admin';
import { amount } from '../text/numbers.ts';
import { seconds, span } from '../text/times.ts';
import type { Concern, Severity } from './concern.ts';
import { deliveryConcerns } from './delivery.ts';

/** Keys in trouble that are named one by one; the others are counted. */
export const NAMED = 6;
/** Milliseconds that a key may fail before it counts as stuck: what a second try heals is no trouble. */
const FRESH = 10_000;

const ORDER: readonly Severity[] = ['down', 'outage', 'stands', 'notice'];

/**
 * What somebody should know first, the worst first: what is down, then keys that stand, then what is only to be known.
 *
 * @param strands the keys whose heads have failed, and those whose handlers take too long, `NAMED` of each; null where nobody
 *   has asked for them
 * @param now milliseconds since 1970
 */
export function concernsOf(
  pipeline: PipelineAnswer,
  strands: readonly StrandAnswer[] | null,
  now: number,
): Concern[] {
  const concerns = [
    ...ofPipeline(pipeline),
    ...deliveryConcerns(pipeline, now),
    ...(strands ?? []).slice(0, NAMED).map((strand) => ofStrand(strand, now)),
    ...ofOthers(pipeline, strands),
    ...ofLetters(pipeline),
  ];
  return concerns.sort((a, b) => ORDER.indexOf(a.severity) - ORDER.indexOf(b.severity));
}

const NONE = { strand: null, key: null, why: null, holdsUp: null } as const;

function ofPipeline({ look, health, state }: PipelineAnswer): Concern[] {
  const concerns: Concern[] = [];
  if (look.error !== null) {
    const { name, code, message } = look.error;
    concerns.push({
      ...NONE,
      severity: 'down',
      what: 'The pipeline has failed.',
      why: `${code ?? name}: ${message}`,
      leadsTo: 'health',
    });
  } else if (
    !health.ready ||
    ((!health.advancing || health.delivering === false) && look.breaker?.state !== 'open')
  ) {
    concerns.push({
      ...NONE,
      severity: 'down',
      what: sentence(health.reasons) || `The pipeline is ${state}.`,
      leadsTo: 'health',
    });
  }
  if (!look.lettersAvailable)
    concerns.push({
      ...NONE,
      severity: 'stands',
      what: 'The dead-letter table is unreachable. Keys that need it keep the offset from advancing.',
      leadsTo: 'health',
    });
  const paused = PAUSES[look.paused ?? ''];
  if (paused !== undefined) concerns.push({ ...NONE, ...paused });
  if (look.suspecting)
    concerns.push({
      ...NONE,
      severity: 'notice',
      what: 'The process crashed repeatedly. Events run one at a time to find the cause.',
      leadsTo: 'none',
    });
  return concerns;
}

/** What it means that the log is not read on. */
const PAUSES: Readonly<Record<string, Pick<Concern, 'severity' | 'what' | 'leadsTo'>>> = {
  operator: {
    severity: 'notice',
    what: 'An operator paused the pipeline. No handlers start until it is resumed.',
    leadsTo: 'health',
  },
  replay: {
    severity: 'notice',
    what: 'A replay holds all keys. No live handlers start until it has finished.',
    leadsTo: 'health',
  },
  window: {
    severity: 'stands',
    what: 'The window is full. Reading resumes when the oldest events settle.',
    leadsTo: 'oldest',
  },
  handlers: {
    severity: 'notice',
    what: 'Handlers are slower than the log. Reading resumes as they catch up.',
    leadsTo: 'oldest',
  },
  key: {
    severity: 'stands',
    what: 'One key has reached its limit of queued events. Reading resumes when it advances.',
    leadsTo: 'oldest',
  },
  offsets: {
    severity: 'down',
    what: 'Cannot save the offset. Reading resumes when the offset store is reachable.',
    leadsTo: 'health',
  },
};

function ofStrand(strand: StrandAnswer, now: number): Concern {
  const { state, key, turn, attempts, firstFailedAt, lastError, held } = strand;
  const why = lastError === null ? null : `${lastError.code ?? lastError.name}: ${lastError.message}`;
  const failing =
    firstFailedAt === null
      ? ''
      : `failing for ${span(now - Date.parse(firstFailedAt))}, ${amount(attempts, 'attempt')}`;
  const what =
    turn?.stuck === true
      ? `handler has been running for ${span(turn.runningFor)}, longer than handlerTimeout`
      : (STRAND_WORDS[state]?.(failing) ?? failing);
  const fresh = state === 'backoff' && firstFailedAt !== null && now - Date.parse(firstFailedAt) < FRESH;
  const severity = held || state === 'held' || fresh ? 'notice' : 'stands';
  return { severity, strand, key, what, why, holdsUp: holdsUpText(strand), leadsTo: 'key' };
}

/** The keys in trouble that are not named, and those that are held. */
function ofOthers({ look }: PipelineAnswer, strands: readonly StrandAnswer[] | null): Concern[] {
  const { stuck, backoff, exhausted, halted, held, failing } = look;
  const named = strands?.slice(0, NAMED) ?? [];
  const troubled = stuck + backoff + exhausted + halted;
  const others = troubled - named.filter((strand) => !strand.held).length;
  const fresh = troubled === backoff && (failing[0]?.age ?? 0) * 1_000 < FRESH;
  const concerns: Concern[] = [];
  // Between two answers a key may have come or gone: fewer than can be named are all named.
  if (others > 0 && (strands === null || strands.length >= NAMED))
    concerns.push({
      ...NONE,
      leadsTo: 'failing',
      keys: others,
      severity: fresh ? 'notice' : 'stands',
      what: `${amount(others, named.length === 0 ? 'key' : 'more key')} failing or past handlerTimeout.`,
    });
  if (held > 0 && !named.some((strand) => strand.held))
    concerns.push({
      ...NONE,
      severity: 'notice',
      leadsTo: 'held',
      what: `${amount(held, 'key')} held by an operator or a replay. Held events keep the offset from advancing.`,
    });
  return concerns;
}

const STRAND_WORDS: Readonly<Record<string, (failing: string) => string>> = {
  backoff: (failing) => failing,
  halted: (failing) => `halted: ${failing}; waiting for a slow retry, if configured, or an operator`,
  exhausted: (failing) => `${failing}; waiting to be stored as a dead letter`,
  held: () => 'held by an operator or a replay',
};

/** What waits for the head of a strand. */
export function holdsUpText({ holdsUp: { behind, watermark } }: StrandAnswer): string | null {
  const texts = [
    ...(behind > 0 ? [`${amount(behind, 'later event')} of this key`] : []),
    ...(watermark === null
      ? []
      : [`the offset (${span(watermark.spans)} behind, ${amount(watermark.unsettled, 'unsettled event')})`]),
  ];
  return texts.length === 0 ? null : texts.join(' and ');
}

function ofLetters({ look }: PipelineAnswer): Concern[] {
  const full = look.fullKeys.map((key): Concern => ({
    ...NONE,
    severity: 'stands',
    key,
    leadsTo: 'letters',
    what: 'at the dead-letter limit: its new events keep the offset from advancing',
  }));
  const parked = parkedKeys(look);
  const passing = look.parked - parked;
  const key = look.parked === 1 ? (look.parkedKeys[0] ?? null) : null;
  const concerns = [...full];
  if (parked > 0) {
    const what =
      key === null
        ? `${amount(parked, 'key')} parked, with events waiting in the dead-letter table.`
        : 'parked: its events are in the dead-letter table';
    concerns.push({ ...NONE, severity: 'stands', keys: parked, key, what, leadsTo: 'letters' });
  }
  if (passing > 0) {
    const what = `${amount(passing, 'key')} being delivered through the dead-letter table, after an overflow or a retry.`;
    concerns.push({ ...NONE, severity: 'notice', what, leadsTo: 'letters' });
  }
  return concerns;
}

/** Keys that wait for an operator or a scheduled retry. An older release, which a config may import, reports no overflow. */
export function parkedKeys({
  parked,
  releasing,
  overflowing = 0,
}: {
  readonly parked: number;
  readonly releasing: number;
  readonly overflowing?: number;
}): number {
  return Math.max(0, parked - releasing - overflowing);
}

/** How the whole is, in a few words. */
export function verdictOf(
  pipeline: PipelineAnswer,
  concerns: readonly Concern[],
): { readonly tone: 'good' | 'warn' | 'bad' | 'calm'; readonly text: string } {
  if (concerns.some(({ severity }) => severity === 'down'))
    return { tone: 'bad', text: 'The pipeline is not working and needs attention now' };
  if (concerns.some(({ severity }) => severity === 'outage'))
    return { tone: 'bad', text: 'The destination is failing: delivery resumes when it recovers' };
  const standing = concerns
    .filter(({ severity }) => severity === 'stands')
    .reduce((sum, { keys = 1 }) => sum + keys, 0);
  if (standing > 0)
    return {
      tone: 'warn',
      text: standing === 1 ? '1 problem needs attention' : `${amount(standing, 'problem')} need attention`,
    };
  if (pipeline.state === 'standby')
    return { tone: 'calm', text: 'Standby: another process owns the pipeline' };
  if (pipeline.look.paused === 'operator') return { tone: 'warn', text: 'Paused by an operator' };
  if (pipeline.look.paused === 'replay') return { tone: 'warn', text: 'Waiting for a replay' };
  const { unsettled, oldest } = pipeline.look;
  if (unsettled === 0) return { tone: 'good', text: 'All events read so far are settled' };
  return {
    tone: 'good',
    text: `Running: the oldest of ${amount(unsettled, 'unsettled event')} is ${seconds(oldest?.age)} old`,
  };
}

function sentence(reasons: readonly string[]): string {
  const text = reasons.join('; ');
  return text === '' ? '' : `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;
}
