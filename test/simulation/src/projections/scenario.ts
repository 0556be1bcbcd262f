import { Random } from '@strandline/test-kit/random';
import {
  KEYS,
  PLAIN_SETUP,
  type Fate,
  type PlannedRow,
  type RecoveryScenario,
  type Scheduled,
} from '../recovery/scenario.js';

export type Step =
  | { readonly kind: 'crash' | 'crash follower' | 'retry' | 'bookmark' }
  /** For the row with this number, which may not have committed yet. */
  | { readonly kind: 'wait'; readonly row: number; readonly inOwner: boolean }
  /**
   * The keys that have changed since the last bookmark, or all keys if there is none. They are rebuilt, or replayed from the history
   * to another handler.
   */
  | { readonly kind: 'replay keys'; readonly rebuilds: boolean; readonly killAfter: number | null }
  /** Starts the second pipeline at the last bookmark, or else at `earliest`. */
  | { readonly kind: 'follow'; readonly fromTable: boolean };

/** It has no faults and commands of a recovery schedule, but steps of its own. */
export interface ProjectionScenario extends RecoveryScenario {
  readonly steps: readonly Scheduled<Step>[];
}

/** Milliseconds in which the steps happen. A hold takes seconds to confirm. */
const SPAN = 8_000;

export function projectionScenarioOf(seed: number): ProjectionScenario {
  const random = new Random(seed ^ 0x9a07);
  const setup = {
    ...PLAIN_SETUP,
    log: random.pick(['slot', 'binlog'] as const),
    stateTables: random.chance(0.5),
    payloads: random.chance(0.3),
    expires: random.chance(0.35),
    slowest: random.pick([2, 40, 400]),
  };
  const failing = random.pick([0, 0.1, 0.25]);
  const drawRow = (): PlannedRow => ({
    key: random.pick(KEYS),
    fate: random.chance(failing) ? random.pick<Fate>(['flaky', 'flaky', 'poison']) : 'ok',
  });
  const commits = scheduled(random, random.between(3, 14), () => ({
    rows: Array.from({ length: random.pick([1, 1, 2, 3]) }, drawRow),
  }));
  const rows = commits.flatMap((commit) => commit.rows).length;
  const steps = scheduled(random, random.between(2, 8), () => drawStep(random, rows));
  // Crashes just after a step, while it is under way.
  const crashes = steps
    .filter(({ kind }) => (kind === 'follow' || kind === 'replay keys') && random.chance(0.4))
    .map(({ at, kind }): Scheduled<Step> => {
      const isFollower = kind === 'follow';
      return {
        at: at + random.between(0, isFollower ? 500 : 3_000),
        kind: isFollower ? 'crash follower' : 'crash',
      };
    });
  return { seed, setup, commits, faults: [], commands: [], steps: [...steps, ...crashes] };
}

function drawStep(random: Random, rows: number): Step {
  const kind = random.weighted<Step['kind']>({
    crash: 2,
    'crash follower': 1,
    retry: 1,
    bookmark: 2,
    wait: 4,
    'replay keys': 3,
    follow: 3,
  });
  if (kind === 'wait') return { kind, row: random.between(0, rows - 1), inOwner: random.chance(0.5) };
  if (kind === 'follow') return { kind, fromTable: random.chance(0.3) };
  if (kind !== 'replay keys') return { kind };
  return {
    kind,
    rebuilds: random.chance(0.3),
    killAfter: random.chance(0.5) ? random.between(5, 3_500) : null,
  };
}

function scheduled<T>(random: Random, count: number, draw: () => T): Scheduled<T>[] {
  const items = Array.from({ length: count }, () => ({ at: random.between(0, SPAN), ...draw() }));
  return items.toSorted((a, b) => a.at - b.at);
}
