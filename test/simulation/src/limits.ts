import type { FoundScenario } from './found.js';
import { named } from './outage-scenario.js';
import type { PlannedCommit, Scenario } from './scenario.js';

const plain: Omit<Scenario, 'keys' | 'commits'> = {
  seed: 1,
  processes: 1,
  ownership: 'lock',
  ownEnd: true,
  faults: [],
  behaviour: { fails: 0, permanently: 0, answersAtOnce: 0, hangs: 0, longest: 2 },
  poison: null,
  options: {
    hasLetters: true,
    concurrency: 2,
    batch: 1,
    window: 1_000,
    maxPerKey: Infinity,
    overflow: 'pause',
    onFailure: 'park',
    schedule: false,
    attempts: 1,
    initialDelay: 10,
    jitter: 'none',
    handlerTimeout: Infinity,
    commitInterval: 100,
  },
};
const { options, behaviour } = plain;
const hanging = { row: 0, call: 0 };

/** @param keys one letter for each row */
function commit(at: number, keys: string): PlannedCommit {
  return { at, keys: keys.split('') };
}

function schedule(name: string, commits: readonly PlannedCommit[], rest: Partial<Scenario>): FoundScenario {
  return {
    name,
    scenario: { ...plain, keys: [...new Set(commits.flatMap(({ keys }) => keys))], commits, ...rest },
  };
}

/** Schedules that reach a limit of the promises. Each fails without the exemption that names it. */
export const limits: readonly FoundScenario[] = [
  schedule('a hung handler has the only call', [commit(0, 'a'), commit(500, 'b')], {
    hanging,
    options: { ...options, concurrency: 1 },
  }),
  schedule('a stuck key fills the window', [commit(0, 'aaa'), commit(500, 'b')], {
    hanging,
    options: { ...options, window: 3 },
  }),
  schedule('a stuck key reaches maxPerKey', [commit(0, 'aaa'), commit(500, 'b')], {
    hanging,
    options: { ...options, maxPerKey: 2 },
  }),
  schedule('half of a failed batch hangs', [commit(500, 'abcd'), commit(1_000, '')], {
    hanging: { row: 0, call: 1 },
    faults: [{ at: 400, kind: 'outage', lasts: 200 }],
    options: { ...options, batch: 4 },
    batching: { acrossKeys: { maxBytes: 1_000 }, reports: 0 },
  }),
  schedule('a suspect hangs', [commit(0, 'a'), commit(2_000, 'b')], {
    poison: 0,
    hanging: { row: 0, call: 3 },
  }),
  schedule('a former owner has a hung handler', [commit(0, 'a'), commit(600, 'b')], {
    hanging,
    faults: [{ at: 500, kind: 'cut', member: 0, lasts: 5 }],
  }),
  schedule(
    'a hung handler has the only call of its group',
    [
      { ...commit(0, 'a'), groups: ['g'] },
      { ...commit(500, 'b'), groups: ['g'] },
    ],
    { hanging, grouping: { concurrency: 1, slow: {}, timed: null } },
  ),
  schedule('a key is held while the offset store is away', [commit(0, 'a'), commit(2_200, 'a')], {
    faults: [
      { at: 500, kind: 'offsets away', lasts: 2_000 },
      { at: 600, kind: 'hold', key: 'a', lasts: 2_000 },
    ],
  }),
  schedule('a standby takes over during a short freeze', [commit(0, 'a'.repeat(30))], {
    processes: 2,
    behaviour: { ...behaviour, longest: 60 },
    faults: [
      { at: 300, kind: 'pause', member: 0, lasts: 900 },
      { at: 400, kind: 'cut', member: 0, lasts: 5 },
    ],
  }),
  schedule(
    'a second outage follows the first at once',
    [0, 1_001].map((at) => ({ at, keys: named('k', 3) })),
    {
      faults: [0, 1_000].map((at) => ({ at, kind: 'outage', lasts: 700 })),
      unattended: { kind: 'outage', poisonKeys: [], breakerKeys: 3, defers: 0 },
    },
  ),
  schedule('a key is parked without a retry schedule', [commit(0, 'a')], {
    faults: [{ at: 0, kind: 'outage', lasts: 500 }],
  }),
  schedule(
    'a repeated event fails a window ahead of its dead letter',
    [commit(510, 'aaaabbc'), commit(610, 'a')],
    {
      hanging: { row: 4, call: 0 },
      options: { ...options, window: 6 },
      faults: [
        { at: 500, kind: 'offsets away', lasts: 300 },
        { at: 600, kind: 'outage', lasts: 1_000 },
        { at: 790, kind: 'kill', member: 0 },
      ],
    },
  ),
  schedule('a process is killed before it can record a handled dead letter', [commit(0, 'a'.repeat(12))], {
    seed: 2,
    behaviour: { ...behaviour, longest: 60 },
    faults: [
      { at: 0, kind: 'outage', lasts: 500 },
      { at: 600, kind: 'retry', key: 'a' },
      { at: 750, kind: 'letters away', lasts: 100 },
      { at: 840, kind: 'kill', member: 0 },
    ],
  }),
  schedule('a batch of one key begins with a bad event', [commit(0, 'aa')], {
    options: { ...options, batch: 2 },
    checkpoints: true,
    unattended: { kind: 'burst', poisonKeys: ['a'], breakerKeys: 10, defers: 0 },
    burst: { retry: { maxDelay: 1_500, jitter: 'none' }, onFailure: 'skip', onlyFirst: true },
  }),
];
