import { lifeOfTerm, type HistoryEntry, type JudgeOptions } from '@strandline/test-kit';
import type { Life } from './life.js';

type Lived = Pick<Life, 'run' | 'cuts' | 'freezes' | 'endedAt' | 'exit'>;

/** Milliseconds within which a process has stopped after SIGSTOP, and runs again after SIGCONT. */
const SIGNAL_DELAY = 1_000;

/**
 * When each term ended or was cut off. A term is a stretch for which a process owned the log. The judge takes each for a
 * life, since each may begin anew.
 */
export function termsOf(
  lives: readonly Lived[],
  entries: readonly HistoryEntry[],
): Pick<JudgeOptions, 'ended' | 'paused'> {
  // Processes read the clock before they append, so an entry can have a later time than those that follow it.
  let latest = 0;
  const after = new Map(entries.map(({ run, at }) => [run, (latest = Math.max(latest, at)) + 1]));
  const ended = new Map<number, number>();
  const paused = new Map<number, readonly number[]>();
  for (const [run, afterLast] of after) {
    const life = lives.find((each) => each.run === lifeOfTerm(run));
    if (life === undefined) continue;
    const { cuts, endedAt, exit } = life;
    paused.set(run, cuts);
    // One that stops in order lets go of the log when its last handler has ended, and its process ends a little later.
    if (endedAt !== null) ended.set(run, exit?.code === 0 ? Math.min(afterLast, endedAt) : endedAt);
  }
  return { ended, paused };
}

/**
 * SIGSTOP can fall between the pipeline's check of its ownership and the handler's first statement. That one call has begun
 * before the freeze, and is moved there. It is the first thing that the process writes afterwards, and in the same term.
 */
export function withInterruptedStarts(
  lives: readonly Lived[],
  written: readonly HistoryEntry[],
): HistoryEntry[] {
  const entries = [...written];
  for (const { run, freezes } of lives) {
    const isOwn = (entry: HistoryEntry): boolean => lifeOfTerm(entry.run) === run;
    for (const { from, to } of freezes) {
      const frozen = entries.findIndex(({ at }) => at >= from + SIGNAL_DELAY);
      if (frozen < 0 || to < from + SIGNAL_DELAY) continue;
      const next = entries.findIndex((entry, index) => index >= frozen && isOwn(entry));
      const last = entries.findLastIndex((entry, index) => index < frozen && isOwn(entry));
      const call = entries[next];
      if (call?.what !== 'started' || call.run !== entries[last]?.run || call.at > to + SIGNAL_DELAY)
        continue;
      entries.splice(next, 1);
      entries.splice(last + 1, 0, { ...call, at: from });
    }
  }
  return entries;
}
