import { Random } from '@strandline/test-kit/random';
import { withBatching } from './batch-scenario.js';
import { drawScenario, type PlannedFault, type Scenario } from './scenario.js';

/** One seed in this many has an outage. */
const OUTAGE_EVERY = 8;
const OUTAGE_AT = 3;
/** Milliseconds. The default attempts last at most 430 with the simulation's delays. */
const OUTAGES = [30, 600, 3_000];

/** The scenario of a seed. */
export function scenarioOf(seed: number): Scenario {
  const base = drawScenario(seed);
  if (seed % OUTAGE_EVERY !== OUTAGE_AT) return withBatching(base);
  const random = new Random(seed ^ 0x5eed);
  return withBatching(random.pick([plainOutage, poisonKeys, mixedFaults, mixedFaults])(base, random));
}

/** Every key fails for a while, and little else goes wrong. */
function plainOutage(base: Scenario, random: Random): Scenario {
  const keys = named('k', random.between(4, 12));
  const at = random.pick([0, 40]);
  const lasts = random.pick(OUTAGES);
  const during = { at: at + random.between(0, lasts), member: 0 };
  const others: PlannedFault[] = [
    { ...during, kind: 'kill' },
    { ...during, kind: 'stop' },
    { ...during, kind: 'try now', key: random.pick(keys) },
  ];
  const first: Scenario = {
    ...calm(base),
    keys,
    commits: [0, at + 1, at + lasts].map((time) => ({ at: time, keys })),
    faults: [{ at, kind: 'outage', lasts }, ...others.filter(() => random.chance(0.25))],
    unattended: { kind: 'outage', poisonKeys: [], breakerKeys: 3, defers: 0 },
  };
  return random.chance(0.4) ? withSecondOutage(first, at + lasts, random) : first;
}

/**
 * The breaker must open again: after a run of successes, after ten quiet seconds, or for ten times as many keys. Some of the
 * schedules have none of the three, and the manual allows those to use up their attempts.
 */
function withSecondOutage(first: Scenario, firstEnd: number, random: Random): Scenario {
  const at = firstEnd + random.pick([300, 2_000, 2_000, 12_000]);
  const keys = random.chance(0.25) ? named('k', 40) : first.keys;
  return {
    ...first,
    keys,
    commits: [...first.commits, { at: at + 1, keys }],
    faults: [...first.faults, { at, kind: 'outage', lasts: 600 }],
  };
}

/** Keys that always fail are first in line, and there are more of them than it takes to open the breaker. */
function poisonKeys(base: Scenario, random: Random): Scenario {
  const poison = named('p', random.between(3, 16));
  const healthy = named('k', random.between(1, 6));
  return {
    ...calm(base),
    keys: [...poison, ...healthy],
    commits: [
      { at: 0, keys: poison },
      { at: random.pick([0, 500]), keys: healthy },
    ],
    faults: [],
    unattended: { kind: 'poison', poisonKeys: poison, breakerKeys: 3, defers: 0 },
  };
}

/** Outages, deferrals and a rate limit, on top of the faults of an ordinary scenario. */
function mixedFaults(base: Scenario, random: Random): Scenario {
  const outages = Array.from({ length: random.between(1, 2) }, (): PlannedFault => {
    return { at: random.between(0, 200), kind: 'outage', lasts: random.pick(OUTAGES) };
  });
  const rateLimit = random.chance(0.3) ? { rateLimit: 100 } : {};
  return {
    ...base,
    faults: [...base.faults.map(withSmallSkew), ...outages].sort((a, b) => a.at - b.at),
    unattended: {
      kind: 'mixed',
      poisonKeys: [],
      breakerKeys: 2,
      defers: random.pick([0, 0.2]),
      ...rateLimit,
    },
  };
}

/** A clock that is ahead of the database's delays a slow retry by the difference, and an hour would take long to play. */
function withSmallSkew(fault: PlannedFault): PlannedFault {
  return fault.kind === 'skew' ? { ...fault, by: Math.min(fault.by, 10_000) } : fault;
}

function calm(base: Scenario): Scenario {
  return {
    ...base,
    behaviour: { ...base.behaviour, fails: 0, hangs: 0 },
    poison: null,
    options: { ...base.options, window: 1_000, maxPerKey: Infinity, initialDelay: 10 },
  };
}

export function named(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${String(n)}`);
}
