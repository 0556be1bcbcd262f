import { Random } from '@strandline/test-kit/random';
import { named } from '../outage-scenario.js';
import {
  drawScenario,
  type Grouping,
  type PlannedCommit,
  type PlannedFault,
  type Scenario,
} from '../scenario.js';
import { lasting } from './lasting-scenario.js';

/** The name of the group of the events that name none. */
const UNNAMED = '';
/** Milliseconds. A total outage outlasts the 10 s for which an idle group may keep the pipeline's breaker closed. */
const TOTAL_OUTAGE = 14_000;

/** What is wrong with the busy groups of a timed schedule. */
const TROUBLES = [
  'none',
  'slow',
  'capped',
  'rate',
  'throttled',
  'down',
  'down',
  'poison',
  'all down',
  'assorted',
] as const;
type Trouble = (typeof TROUBLES)[number];

interface Write {
  readonly key: string;
  readonly group: string;
}

/** Most schedules are short and full of faults. Every fourth is timed, and every eighth is long enough for keys to overflow. One in 32 lasts minutes. */
export function groupScenarioOf(seed: number): Scenario {
  const drawn = drawScenario(seed);
  const { attempts, initialDelay } = drawn.options;
  // Endless retries without a delay would stop the manual clock during an outage.
  const options = { ...drawn.options, initialDelay: attempts === Infinity ? 10 : initialDelay };
  const base = { ...drawn, options };
  const random = new Random(seed ^ 0x6709);
  if (seed % 4 === 0) return timed(base, random);
  if (seed % 32 === 2) return lasting(base, random);
  return seed % 8 === 1 ? overflowing(base, random) : faulty(base, random);
}

/** A schedule of the delivery simulation, with a burst, limits, and groups that are throttled or down. */
function faulty(base: Scenario, random: Random): Scenario {
  const groups = [...named('g', random.pick([1, 2, 2, 5, 29])), UNNAMED];
  const others = named('k', random.between(2, 12));
  const keys = [...base.keys, ...others];
  const changes = random.pick([0, 0.2, 1]);
  const write = (key: string): Write => ({
    key,
    group: random.chance(changes) ? random.pick(groups) : (groups[keys.indexOf(key) % groups.length] ?? ''),
  });
  const busy = random.pick(groups);
  const burst = Array.from({ length: random.between(2, 16) }, () => ({
    key: random.pick(keys),
    group: busy,
  }));
  const commits = [
    ...base.commits.map(({ at, keys: written }) => commitOf(at, written.map(write))),
    commitOf(random.pick([0, 60]), burst),
    commitOf(random.between(0, 120), others.map(write)),
  ];
  const troubles = Array.from({ length: random.between(0, 3) }, (): PlannedFault => {
    const [at, lasts] = [random.between(0, 150), random.pick([30, 300])];
    const group = random.pick([busy, random.pick(groups)]);
    return random.pick<PlannedFault>([
      { at, kind: 'group outage', group, lasts },
      { at, kind: 'throttle', group, lasts, delay: random.pick([20, 200]) },
      { at, kind: 'throttle', group, lasts, delay: random.pick([20, 200]) },
      { at, kind: 'outage', lasts },
    ]);
  });
  const isUnattended = random.chance(0.4);
  // A clock that is an hour ahead would delay a slow retry by as much.
  const faults = base.faults.filter(({ kind }) => !isUnattended || kind !== 'skew');
  return {
    ...base,
    keys,
    commits: inOrder(commits),
    faults: inOrder([...faults, ...troubles]),
    batching: { acrossKeys: null, reports: base.options.batch > 1 ? random.pick([0, 0.5]) : 0 },
    ...(isUnattended && {
      unattended: { kind: 'mixed', poisonKeys: [], breakerKeys: 2, defers: random.pick([0, 0.2]) },
    }),
    grouping: {
      ...(random.chance(0.6) && { concurrency: random.between(1, 3) }),
      ...(random.chance(0.4) && { rateLimit: random.pick([10, 20, 200]) }),
      slow: {},
      timed: null,
    },
  };
}

/** A limited group's keys overflow and are released, while events fail, processes crash and an operator changes the table. */
function overflowing(base: Scenario, random: Random): Scenario {
  const span = 5_000;
  const groups = [...named('g', random.between(1, 3)), UNNAMED];
  const keys = named('k', random.pick([4, 16]));
  const write = (busy: number): Write => ({
    key: random.pick(keys),
    group: random.chance(busy) ? 'g0' : random.pick(groups),
  });
  const writes = (count: number, busy: number): Write[] => Array.from({ length: count }, () => write(busy));
  const later = Array.from({ length: 5 }, () => commitOf(random.between(0, span), writes(2, 0)));
  const faults = Array.from({ length: random.between(2, 7) }, (): PlannedFault => {
    const [at, key, lasts] = [random.between(0, span), random.pick(keys), random.pick([50, 1_500])];
    const member = random.between(0, base.processes - 1);
    return random.pick<PlannedFault>([
      { at, kind: 'kill', member },
      { at, kind: random.pick(['kill', 'stop'] as const), member },
      { at, kind: random.pick(['cut', 'pause'] as const), member, lasts },
      { at, kind: random.pick(['letters away', 'offsets away'] as const), lasts },
      { at, kind: random.pick(['retry', 'skip', 'discard'] as const), key },
      { at, kind: random.pick(['retry group', 'discard group'] as const), group: random.pick(['g0', 'g1']) },
      { at, kind: 'hold', key, lasts },
      { at, kind: 'group outage', group: 'g0', lasts },
      { at, kind: 'throttle', group: 'g0', lasts, delay: 1_500 },
    ]);
  });
  const onFailure = random.pick(['park', 'park', 'skip', 'halt'] as const);
  return {
    ...base,
    keys,
    commits: inOrder([commitOf(0, writes(20, 0.9)), ...later]),
    faults: inOrder(faults),
    behaviour: { fails: 0.15, permanently: 0.3, answersAtOnce: 0, hangs: 0, longest: 20 },
    poison: null,
    options: {
      ...base.options,
      hasLetters: true,
      concurrency: 4,
      window: random.pick([4, 12]),
      maxPerKey: Infinity,
      overflow: 'automatic',
      onFailure,
      handlerTimeout: random.pick([Infinity, Infinity, 200]),
      commitInterval: 100,
    },
    checkpoints: base.checkpoints === true || onFailure === 'skip',
    grouping: random.pick<Grouping>([
      { concurrency: 1, slow: { g0: 250 }, timed: null },
      { rateLimit: 4, slow: {}, timed: null },
    ]),
  };
}

/** One to three busy groups have a burst and some trouble, and up to 28 quiet ones write now and then. */
function timed(base: Scenario, random: Random): Scenario {
  const trouble = random.pick(TROUBLES);
  const isTotal = trouble === 'all down';
  const busy = named('busy', random.pick(trouble === 'assorted' ? [2, 3] : [1, 1, 2, 3]));
  const quiet = [...named('g', random.pick([0, 2, 2, 8, 27])), UNNAMED];
  const window = random.pick([24, 1_000]);
  const hasLetters = random.chance(0.85);
  const explicit = hasLetters ? random.pick(['park', 'skip', 'halt'] as const) : 'halt';
  const onFailure = random.chance(0.5) ? undefined : explicit;
  const at = random.pick([0, 400]);
  const lasts = isTotal ? TOTAL_OUTAGE : window === 24 ? 12_000 : 4_000;
  const size = Math.max(14, Math.floor(random.between(40, 70) / busy.length));
  const bursts = busy.map((group) => {
    const keys = named(`${group}-`, random.pick([size, size, 12]));
    return Array.from({ length: size }, (_, n) => ({ key: keys[n % keys.length] ?? '', group }));
  });
  const [first = []] = bursts;
  const poisonKeys = trouble === 'poison' ? first.slice(0, random.pick([3, size])).map(({ key }) => key) : [];
  const grouping = groupingOf(trouble, busy, window, hasLetters, random);
  const commits = inOrder([
    ...bursts.map((writes) => commitOf(at + 1, writes)),
    ...drawQuietCommits(random, quiet, first, at, isTotal ? random.pick([2_000, lasts]) : lasts),
  ]);
  const troubled = busy.slice(0, random.pick([1, 3]));
  const alsoDown = quiet.slice(0, random.pick([0, 0, 1, 12]));
  // By then the keys of a limited group have overflowed.
  const later = troubled
    .filter(() => random.chance(0.4))
    .map((group): PlannedFault => ({ at: at + lasts / 3, kind: 'group outage', group, lasts: lasts / 2 }));
  const troubles: Partial<Record<Trouble, PlannedFault[]>> = {
    assorted: busy.map((group) =>
      random.pick<PlannedFault>([
        { at, kind: 'group outage', group, lasts },
        { at, kind: 'throttle', group, lasts, delay: lasts },
      ]),
    ),
    capped: later,
    rate: later,
    'all down': [{ at, kind: 'outage', lasts }],
    down: [...troubled, ...alsoDown].map((group) => ({ at, kind: 'group outage', group, lasts })),
    throttled: troubled.map((group) => ({ at, kind: 'throttle', group, lasts, delay: lasts / 2 })),
  };
  // With these delays, a key uses up its attempts within the outage of a group, unless the outage excuses them.
  const retry = isTotal ? { jitter: 'none' as const } : { maxDelay: 250 };
  return {
    ...base,
    keys: [...new Set(commits.flatMap(({ keys }) => keys))],
    commits,
    faults: inOrder([
      ...(troubles[trouble] ?? []),
      ...drawDisturbances(random, base.processes, isTotal ? 2_000 : lasts / 2),
    ]),
    behaviour: { ...base.behaviour, fails: 0, hangs: 0, longest: random.pick([2, 20]) },
    poison: null,
    options: {
      ...base.options,
      hasLetters,
      window,
      batch: random.pick([1, 1, 4]),
      concurrency: random.pick([3, 8]),
      maxPerKey: Infinity,
      handlerTimeout: Infinity,
      commitInterval: 250,
    },
    checkpoints: base.checkpoints === true || onFailure === 'skip',
    unattended: { kind: 'mixed', poisonKeys, breakerKeys: 10, defers: 0 },
    burst: { retry, onFailure, onlyFirst: false },
    grouping,
  };
}

function groupingOf(
  trouble: Trouble,
  busy: readonly string[],
  window: number,
  hasLetters: boolean,
  random: Random,
): Grouping {
  const timed = { overflows: hasLetters && trouble !== 'slow' };
  // A backlog beyond the window must outlast the time that is allowed for its overflow.
  const pace = window === 24 ? 400 : 100;
  const slow = (groups: readonly string[]): Grouping['slow'] =>
    Object.fromEntries(groups.map((group) => [group, pace]));
  if (trouble === 'slow') return { slow: { busy0: 400, busy1: 100 }, timed };
  // Together they leave a slot free. Otherwise they would wait for the pipeline, as slow groups do.
  if (trouble === 'capped') return { concurrency: 1, slow: slow(busy.slice(0, 2)), timed };
  if (trouble === 'rate') return { rateLimit: 1_000 / pace, slow: {}, timed };
  const limits = random.pick([{}, {}, { concurrency: 2 }, { rateLimit: 50 }]);
  return { ...limits, slow: {}, timed };
}

/** Some events of the quiet groups follow one of a busy group, on its key. */
function drawQuietCommits(
  random: Random,
  quiet: readonly string[],
  burst: readonly Write[],
  burstAt: number,
  lasts: number,
): PlannedCommit[] {
  const own = (group: string): Write => ({ key: `${group}-${String(random.between(0, 1))}`, group });
  const shares = random.pick([0, 0.2]);
  const later = Array.from({ length: random.between(3, 10) }, () => {
    const group = random.pick(quiet);
    const write = random.chance(shares) ? { key: random.pick(burst).key, group } : own(group);
    return commitOf(burstAt + random.between(2, lasts), [write]);
  });
  return [commitOf(random.pick([0, burstAt + 2]), quiet.map(own)), ...later];
}

function drawDisturbances(random: Random, processes: number, span: number): PlannedFault[] {
  return Array.from({ length: random.pick([0, 0, 1, 2]) }, (): PlannedFault => {
    const [at, lasts] = [random.between(0, span), random.pick([50, 1_500])];
    const member = random.between(0, processes - 1);
    return random.pick<PlannedFault>([
      { at, kind: 'kill', member },
      { at, kind: 'kill', member },
      { at, kind: 'stop', member },
      { at, kind: 'cut', member, lasts },
      { at, kind: 'pause', member, lasts },
      { at, kind: 'rest', lasts },
    ]);
  });
}

function commitOf(at: number, writes: readonly Write[]): PlannedCommit {
  return { at, keys: writes.map(({ key }) => key), groups: writes.map(({ group }) => group) };
}

function inOrder<T extends { readonly at: number }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => a.at - b.at);
}
