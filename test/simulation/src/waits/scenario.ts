import { Random } from '@strandline/test-kit/random';
import {
  drawScenario,
  type PlannedCommit,
  type PlannedFault,
  type Scenario,
  type Wait,
} from '../scenario.js';

/** Milliseconds for which the healthy keys write, and between their commits. */
const SPAN = 130_000;
const HEALTHY_EVERY = 3_000;

const WAITS: readonly (Wait | 'held')[] = [
  'held',
  { how: 'defers', delay: 100_000, takes: 10 },
  { how: 'defers', delay: 2_000, takes: 10 },
  { how: 'defers', delay: 0, takes: 9_000 },
  { how: 'defers once', delay: 12_000, takes: 10 },
  { how: 'is limited', delay: 70_000, takes: 10 },
  { how: 'is limited', delay: 5_000, takes: 10 },
  { how: 'fails', delay: 90_000, takes: 10 },
  { how: 'fails', delay: 0, takes: 10 },
  { how: 'fails', delay: 0, takes: 25_000 },
];

/** Two minutes in which up to four keys are held, deferred, rate-limited or retried for ever, beside healthy ones. */
export function waitScenarioOf(seed: number): Scenario {
  const base = drawScenario(seed);
  const random = new Random(seed ^ 0x3a17);
  // Each kind of wait is the first one of every tenth seed.
  const drawn = [
    WAITS[seed % WAITS.length] ?? 'held',
    ...Array.from({ length: random.between(0, 3) }, () => random.pick(WAITS)),
  ];
  const waits = drawn.map((wait, n) => [`waits-${String(n)}`, wait] as const);
  const keys = waits.map(([key]) => key);
  // An outage of three keys does not open the circuit breaker.
  const healthy = random.pick([3, 14]);
  const commits: PlannedCommit[] = [
    ...keys.map((key) => ({
      at: random.between(2_000, 4_000),
      keys: Array.from({ length: random.pick([1, 3, 8]) }, () => key),
    })),
    ...Array.from({ length: 4 }, () => ({ at: random.between(4_000, SPAN), keys: [random.pick(keys)] })),
    ...Array.from({ length: SPAN / HEALTHY_EVERY }, (_, n) => ({
      at: n * HEALTHY_EVERY,
      keys: [`ok-${String(n % healthy)}`],
    })),
  ];
  const holds = waits.flatMap(([key, wait]): PlannedFault[] =>
    wait === 'held' ? [{ at: 0, kind: 'hold', key, lasts: random.pick([SPAN, 75_000]) }] : [],
  );
  const batch = random.pick([1, 1, 4]);
  return {
    ...base,
    processes: 1,
    keys: [...new Set(commits.flatMap((commit) => commit.keys))],
    commits: commits.toSorted((a, b) => a.at - b.at),
    faults: [...holds, ...Array.from({ length: random.between(0, 3) }, () => drawFault(random, keys))],
    behaviour: { ...base.behaviour, fails: 0, hangs: 0, longest: 20 },
    poison: null,
    options: {
      ...base.options,
      hasLetters: true,
      window: 1_000,
      batch,
      concurrency: 8,
      maxPerKey: Infinity,
      handlerTimeout: Infinity,
      commitInterval: 1_000,
    },
    unattended: { kind: 'mixed', poisonKeys: [], breakerKeys: 10, defers: 0 },
    burst: { retry: { attempts: Infinity, maxDelay: 4_000 }, onFailure: undefined, onlyFirst: false },
    waits: Object.fromEntries(waits.flatMap(([key, wait]) => (wait === 'held' ? [] : [[key, wait]]))),
  };
}

/** Half of them strike while the first keys move to the table. */
function drawFault(random: Random, keys: readonly string[]): PlannedFault {
  const at = random.pick([random.between(22_000, 26_000), random.between(4_000, SPAN - 10_000)]);
  const key = random.pick(keys);
  return random.pick<PlannedFault>([
    { at, kind: 'kill', member: 0 },
    { at, kind: 'stop', member: 0 },
    { at, kind: random.pick(['letters away', 'offsets away'] as const), lasts: 1_500 },
    { at, kind: 'rest', lasts: 5_000 },
    { at: at / 2, kind: 'outage', lasts: 65_000 },
    { at, kind: random.pick(['try now', 'park now', 'skip now'] as const), member: 0, key },
    { at, kind: random.pick(['park now', 'skip now'] as const), member: 0, key },
    { at, kind: 'hold', key, lasts: 4_000 },
  ]);
}
