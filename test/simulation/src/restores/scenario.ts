import { Random } from '@strandline/test-kit/random';
import {
  KEYS,
  PLAIN_SETUP,
  type PlannedRow,
  type RecoveryScenario,
  type Scheduled,
} from '../recovery/scenario.js';

export interface ReplayStep {
  readonly kind: 'replay';
  readonly from: 'earliest' | 'backup';
  /** `until restore` ends the range before the events that the live pipeline has applied since. */
  readonly selects: 'all' | 'until restore' | 'one key' | 'listed keys';
  readonly killAfter: number | null;
}

export type Step = { readonly kind: 'crash' | 'retry' | 'skip' | 'back up' | 'restore' } | ReplayStep;

/** It has no faults and commands of a recovery schedule, but steps of its own. */
export interface RestoreScenario extends RecoveryScenario {
  readonly steps: readonly Scheduled<Step>[];
  /** Milliseconds for which the inbox keeps a record. */
  readonly keep: number;
  /** The inbox checks its witnesses, and the operator replays only when the pipeline stops. Otherwise it runs on. */
  readonly checks: boolean;
}

/** Milliseconds in which the steps happen. A hold takes seconds to confirm. */
const SPAN = 12_000;

export function restoreScenarioOf(seed: number): RestoreScenario {
  const random = new Random(seed ^ 0x1b0c);
  const setup = {
    ...PLAIN_SETUP,
    log: random.pick(['slot', 'binlog'] as const),
    stateTables: random.chance(0.5),
    payloads: random.chance(0.3),
    slowest: random.pick([2, 40, 400, 2_000]),
  };
  const failing = random.pick([0, 0.1, 0.25]);
  const drawRow = (): PlannedRow => ({
    key: random.pick(KEYS),
    fate: random.chance(failing) ? 'flaky' : 'ok',
  });
  const commits = Array.from({ length: random.between(5, 20) }, () => ({
    at: random.between(0, SPAN),
    rows: Array.from({ length: random.pick([1, 1, 2, 3]) }, drawRow),
  }));
  const backUpAt = random.between(0, SPAN / 2);
  const restoreAt = backUpAt + random.between(0, SPAN / 3);
  const replays = Array.from({ length: random.between(1, 3) }, (): Scheduled<Step> => ({
    at: restoreAt + random.between(1, SPAN / 4),
    kind: 'replay',
    from: random.pick(['earliest', 'backup'] as const),
    selects: random.pick(['all', 'all', 'until restore', 'one key', 'listed keys'] as const),
    killAfter: random.chance(0.4) ? random.between(5, 4_500) : null,
  }));
  const others = Array.from({ length: random.between(0, 4) }, (): Scheduled<Step> => ({
    at: random.between(0, SPAN),
    kind: random.pick(['crash', 'retry', 'skip'] as const),
  }));
  const keep = random.pick([Infinity, Infinity, 1_500]);
  const checks = random.chance(0.5);
  const steps: Scheduled<Step>[] = [
    { at: backUpAt, kind: 'back up' },
    { at: restoreAt, kind: 'restore' },
    ...(checks ? [] : replays),
    ...others,
  ];
  const byTime = (a: { readonly at: number }, b: { readonly at: number }): number => a.at - b.at;
  return {
    seed,
    setup,
    // The lost effect of a dead letter that is older than the records needs a rebuild.
    keep: checks && failing > 0 ? Infinity : keep,
    checks,
    commits: commits.toSorted(byTime),
    faults: [],
    commands: [],
    steps: steps.toSorted(byTime),
  };
}
