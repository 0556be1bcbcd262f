import type { Random } from '@strandline/test-kit/random';
import { named } from '../outage-scenario.js';
import type { PlannedCommit, PlannedFault, Scenario } from '../scenario.js';

/** Milliseconds for which the healthy groups write, and between their commits. */
const SPAN = 150_000;
const HEALTHY_EVERY = 3_000;

/** Minutes on default settings, in which groups hang, are throttled or never return, beside two healthy ones. */
export function lasting(base: Scenario, random: Random): Scenario {
  const hanging = named('hangs', random.pick([0, 1, 2, 12]));
  const gone = named('gone', random.pick(hanging.length === 0 ? [1, 3] : [0, 1]));
  const throttled = named('throttled', random.pick([0, 0, 1]));
  const troubled = [...hanging, ...gone, ...throttled];
  const writes = (at: number, group: string, keys: readonly string[]): PlannedCommit => ({
    at,
    keys,
    groups: keys.map(() => group),
  });
  const commits = [
    ...troubled.map((group) =>
      writes(
        random.between(1, 500),
        group,
        named(`${group}-`, random.pick(hanging.length > 2 ? [1, 3] : [2, 5, 24])),
      ),
    ),
    // Some keys have events of several groups.
    ...Array.from({ length: 8 }, () =>
      writes(random.between(500, SPAN / 2), random.pick([...troubled, 'other']), [
        `${random.pick(troubled)}-${String(random.between(0, 3))}`,
      ]),
    ),
    ...Array.from({ length: SPAN / HEALTHY_EVERY }, (_, n) =>
      writes(n * HEALTHY_EVERY, `ok${String(n % 2)}`, [`ok-${String(n % 14)}`]),
    ),
  ];
  const at = random.between(0, SPAN / 2);
  const faults: PlannedFault[] = [
    ...hanging.map((group): PlannedFault => ({
      at: 0,
      kind: 'group hang',
      group,
      lasts: random.pick([SPAN, SPAN, SPAN / 3]),
    })),
    ...throttled.map((group): PlannedFault => ({
      at: 0,
      kind: 'throttle',
      group,
      lasts: SPAN / 2,
      delay: SPAN / 2,
    })),
    ...random.pick<PlannedFault[]>([
      [],
      [{ at, kind: 'kill', member: 0 }],
      [{ at, kind: 'stop', member: 0 }],
      [{ at: at / 2, kind: 'outage', lasts: 40_000 }],
      [{ at, kind: 'discard group', group: random.pick(troubled) }],
    ]),
  ];
  const timeout = random.pick(hanging.length > 2 ? [2_000, 10_000] : [2_000, 30_000]);
  return {
    ...base,
    processes: 1,
    keys: [...new Set(commits.flatMap(({ keys }) => keys))],
    commits: commits.toSorted((a, b) => a.at - b.at),
    faults,
    behaviour: { ...base.behaviour, fails: 0, hangs: 0, longest: 20 },
    poison: null,
    options: {
      ...base.options,
      hasLetters: true,
      window: 1_000,
      batch: random.pick([1, 1, 4]),
      concurrency: 8,
      maxPerKey: Infinity,
      handlerTimeout: random.pick([Infinity, 60_000, timeout / 2]),
      commitInterval: 1_000,
    },
    unattended: { kind: 'mixed', poisonKeys: [], breakerKeys: 10, defers: 0 },
    burst: { retry: {}, onFailure: undefined, onlyFirst: false },
    grouping: { slow: {}, timed: null, lasting: { timeout, gone } },
  };
}
