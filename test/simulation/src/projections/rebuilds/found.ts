import { PLAIN_SETUP } from '../../recovery/scenario.js';
import { BESIDE_OWNERS } from './found-beside-owners.js';
import { FOUND_OPERATORS } from './found-operators.js';
import {
  rebuildScenarioOf,
  withLosses,
  withSlowCommits,
  type Command,
  type Interruption,
  type RebuildScenario,
} from './scenario.js';

const SEEDS: Readonly<Record<string, number>> = {
  'the events of a key that had changed just before the bookmark expired before a restart': 744_000_163,
  'a key without events was named in place of an interrupted replay of all keys': 741_003_491,
  'a restart took an inherited key twice, and waited for a hold that it had released': 15,
  'a poison event among retried dead letters stopped every attempt at a rebuild': 1,
  'a dead letter that got its key after a rebuild took effect twice': 239,
  'an event that was pending for longer than the retention was rebuilt, and took effect again': 189,
  'a resumed rebuild of several keys forgot that one had ended early': 1885,
  'a half rebuilt key was released when its events had expired before the restart': 1925,
  'a restart with other keys left those of a named handler half rebuilt': 10377,
  'the marks of a rebuild were removed while a dead letter was moving to its key': 10759,
  'a resumed rebuild through a named handler continued a key that had ended early': 10679,
  'the memory store deleted discarded dead letters without a mark': 741,
  'a discard came while the owner was handling the event': 21027,
  'a poison event in the later part of a batch ended the other keys of that part': 47183,
  'an inbox skipped an event that a rebuild had left, because a crashed owner had recorded it': 46693,
  'the same, after a rebuild that was killed': 46095,
  'a segment that was about to expire was deleted although a rebuild had pinned it': 24605,
  'a key that a killed attempt had listed as incomplete was rebuilt, and still listed': 142371,
};

const SEEDS_WITH_LOSSES: Readonly<Record<string, number>> = {
  'a deletion was under way when a rebuild began, and the log was lost': 741_004_529,
  'a refused restart of all keys released the half rebuilt key of its first attempt': 741_002_405,
  'the unhandled events of lost commits passed for deleted rows at the next lost log': 675_000_577,
  'a repair repeated a rebuilt event that a crashed owner had settled after its checkpoint': 13,
  'pruning deleted the rows of a half rebuilt key': 301,
  'a rebuild waited for an end that a failover had lost': 1269,
  'a rebuild and a repair waited for each other': 1877,
  'a repair repeated a discarded event behind those that a rebuild had delivered': 2465,
  'a corrected row was delivered by a repair, and again from its dead letter': 3041,
  'a replay of several keys finished the others before it failed for an expired one': 3677,
  'a corrected row came between the events that a repair repeated after a crash': 5161,
  'a repair stored dead letters again after a crash, and one batch had both copies': 6089,
  'a replay had read pruned rows from a binlog that was then purged': 7645,
  'only the half rebuilt key could be rebuilt, because the rows of others were pruned': 9165,
  'a rebuild was killed before it could be refused, and nothing advised the release of its hold': 770281,
  'a replay had read pruned rows from a log that was then lost, after their payloads had expired': 651001081,
  'a restart gave up the log for an undeliverable event that its pinned entries covered': 657000637,
  'a range that began and ended at a repair lacked its rows': 800002645,
};

/** A rebuild of all keys that is killed just after it has cleared them. */
function killedRebuild(
  at: number,
  interruption: Partial<Interruption> = {},
): Command & { readonly at: number } {
  return {
    at,
    kind: 'rebuild',
    name: 'job-1',
    selection: 'all',
    handler: 'live',
    partial: null,
    interruption: { by: 'kill', calls: 2, delay: 0, pause: 3_000, next: 'repeat', ...interruption },
  };
}

/** Its rows have expired from the history after 3 seconds. */
const PRUNED: Omit<RebuildScenario, 'steps'> = {
  seed: 1,
  setup: { ...PLAIN_SETUP, log: 'slot', expires: true },
  handlers: { inbox: 'none', batch: 'none', reportsFailures: false },
  commits: [{ at: 0, rows: ['a', 'a', 'b'].map((key) => ({ key, fate: 'ok' })) }],
  faults: [],
  commands: [],
  pruneDelay: 1_000,
};

/**
 * While the owner is down, a failover loses the commits of the last `lag` milliseconds. Two rows commit, and a rebuild begins.
 *
 * @param earlier by time, the keys of the commits before the failover
 */
function forkBehindOffset(
  log: 'slot' | 'binlog',
  lag: number,
  earlier: Record<number, string>,
): RebuildScenario {
  return {
    seed: 309,
    setup: { ...PLAIN_SETUP, log, onGap: 'repair' },
    handlers: PRUNED.handlers,
    commits: Object.entries({ ...earlier, 3355: 'a', 3400: 'b' }).map(([at, keys]) => ({
      at: Number(at),
      rows: keys.split('').map((key) => ({ key, fate: 'ok' })),
    })),
    faults: [],
    commands: [],
    steps: [
      { at: 2_500, kind: 'crash', down: 12_000 },
      { at: 3_000, kind: 'failover', lag, down: 0 },
      { ...killedRebuild(4_000), interruption: null },
    ],
  };
}

const SCHEDULES: Readonly<Record<string, RebuildScenario>> = {
  'a rebuild took the rows that the offset had passed from both the table and the log': forkBehindOffset(
    'binlog',
    3_012,
    { 305: 'ab', 1000: 'a', 1100: 'b', 1200: 'a' },
  ),
  'a rebuild took the events of a new timeline for handled, because the offset was beyond the fork':
    forkBehindOffset('slot', 2_300, { 0: 'ab', 1000: '', 1100: '', 1200: '' }),
  'a key is discarded while its dead letters run, and then rebuilt': {
    ...PRUNED,
    setup: { ...PLAIN_SETUP, log: 'slot', slowest: 400 },
    commits: [{ at: 0, rows: (['flaky', 'ok', 'ok', 'ok'] as const).map((fate) => ({ key: 'a', fate })) }],
    steps: [
      { at: 900, kind: 'heal' },
      { at: 1_000, kind: 'retry' },
      { at: 1_300, kind: 'discard', key: 'a' },
      { ...killedRebuild(5_000), interruption: null },
    ],
  },
  'a repair repeated a rebuilt event that was in the offset, and not yet in a checkpoint': {
    ...PRUNED,
    setup: { ...PLAIN_SETUP, log: 'slot', onGap: 'repair' },
    commits: [...PRUNED.commits, { at: 500, rows: [{ key: 'a', fate: 'ok' }] }],
    steps: [
      { at: 700, kind: 'crash', down: 12_000 },
      { ...killedRebuild(1_500), interruption: null },
      { at: 11_000, kind: 'lose log', lag: 0, down: 0 },
    ],
  },
  'a rebuild took handled events for pending, because the owner had not saved its offset yet':
    withSlowCommits(rebuildScenarioOf(9_000_003)),
  'a rebuild of keys that resumed after days took expired events from both the table and the log': {
    ...withLosses(rebuildScenarioOf(8313)),
    handlers: { inbox: 'none', batch: 'key', reportsFailures: true },
  },
  'pruning deleted the rows of a rebuild whose leases had run out': {
    ...PRUNED,
    steps: [killedRebuild(4_000, { isLong: true }), { at: 6_000, kind: 'prune' }],
  },
  'a rebuild began after pruning had found its rows free': {
    ...PRUNED,
    steps: [{ at: 4_000, kind: 'prune' }, killedRebuild(4_200)],
  },
  'a rebuild was accepted while a deletion was on its way': {
    ...PRUNED,
    steps: [{ at: 4_000, kind: 'prune' }, killedRebuild(5_200)],
  },
  'a restart left out the payloads that had passed the retention since the first attempt': {
    ...PRUNED,
    setup: { ...PRUNED.setup, payloads: true },
    pruneDelay: 0,
    steps: [{ at: 100, kind: 'prune' }, killedRebuild(700)],
  },
  'a crash just after a start in a repair repeated the rows that a stopped owner had saved': {
    ...withSlowCommits(withLosses(rebuildScenarioOf(4293))),
    steps: [
      { ...killedRebuild(1_322), interruption: null },
      { at: 1_579, kind: 'purge log', lag: 0, down: 0 },
      { at: 2_457, kind: 'stop', down: 1_500 },
      { at: 4_887, kind: 'crash', down: 40 },
    ],
    commits: Object.entries({
      296: 'cab',
      459: 'b',
      1050: 'b',
      1122: 'c',
      1144: 'bac',
      1232: 'c',
      1235: 'acc',
      1549: 'abc',
    }).map(([at, keys]) => ({ at: Number(at), rows: keys.split('').map((key) => ({ key, fate: 'ok' })) })),
  },
  'a rebuild of the changed keys waited for an end that a failover had lost': {
    seed: 4845,
    setup: { ...PLAIN_SETUP, log: 'slot', stateTables: true, slowest: 2 },
    handlers: PRUNED.handlers,
    commits: [{ at: 4_623, rows: [{ key: 'b', fate: 'ok' }] }],
    faults: [],
    commands: [],
    steps: [
      { at: 1_156, kind: 'bookmark' },
      { ...killedRebuild(4_621), selection: 'changed', interruption: null },
      { at: 4_650, kind: 'failover', lag: 600, down: 600 },
    ],
    slowCommits: { interval: 5_000, delay: 0 },
  },
  'the owner gave up a killed rebuild whose end was lost with the log': {
    ...PRUNED,
    setup: { ...PLAIN_SETUP, log: 'slot', onGap: 'repair' },
    commits: [
      ...PRUNED.commits,
      ...[1_100, 8_000].map((at) => ({ at, rows: [{ key: 'a', fate: 'ok' } as const] })),
    ],
    steps: [
      { at: 1_000, kind: 'crash', down: 9_000 },
      killedRebuild(1_200, { next: 'leave' }),
      { at: 9_000, kind: 'lose log', lag: 0, down: 0 },
    ],
  },
};

const DISCARDED_WITHOUT_KEY: RebuildScenario = {
  seed: 1,
  setup: { ...PLAIN_SETUP, log: 'slot' },
  handlers: { inbox: 'none', batch: 'none', reportsFailures: false },
  commits: [
    {
      at: 100,
      rows: [
        { key: 'a', fate: 'ok' },
        { key: 'a', fate: 'keyless' },
      ],
    },
  ],
  faults: [],
  commands: [],
  steps: [
    { at: 500, kind: 'discard', key: null },
    { at: 600, kind: 'heal' },
    // By then the owner has deleted the dead letter.
    {
      at: 15_000,
      kind: 'rebuild',
      name: 'job-1',
      selection: 'all',
      handler: 'live',
      partial: null,
      interruption: null,
    },
  ],
};

/** Schedules of rebuilds that have failed before. */
export const FOUND_REBUILDS: readonly { readonly name: string; readonly scenario: RebuildScenario }[] = [
  ...Object.entries(SEEDS).map(([name, seed]) => ({ name, scenario: rebuildScenarioOf(seed) })),
  ...Object.entries(SEEDS_WITH_LOSSES).map(([name, seed]) => ({
    name,
    scenario: withLosses(rebuildScenarioOf(seed)),
  })),
  ...Object.entries({ ...SCHEDULES, ...BESIDE_OWNERS, ...FOUND_OPERATORS }).map(([name, scenario]) => ({
    name,
    scenario,
  })),
  {
    name: 'a row that was discarded without a key came back once it was corrected',
    scenario: DISCARDED_WITHOUT_KEY,
  },
];
