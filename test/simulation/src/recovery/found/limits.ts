import { commit, scenario, type Found } from './notation.js';

const undeliverable = { at: 100, rows: [{ key: 'a', fate: 'unreadable' }] } as const;
const rounds = [0, 700, 1400, 2100, 2800, 3500];

/** Schedules that reach a limit of the promises. Each fails without the exemption that names it. */
export const limits: readonly Found[] = [
  {
    name: 'the log is lost while verify runs',
    scenario: scenario(
      1,
      { log: 'binlog' },
      {
        commits: [commit(100, 'a'), commit(900, 'a')],
        faults: [{ at: 1032, kind: 'lose log', down: 600 }],
        commands: [{ at: 1000, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a failover loses a hold that no owner has seen',
    scenario: scenario(
      1,
      { log: 'binlog', sharedStore: true, stateTables: true },
      {
        commits: [commit(1500, 'a')],
        faults: [{ at: 1200, kind: 'failover', down: 600, lag: 600 }],
        commands: [{ at: 800, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'the only recorded row was undeliverable, and is corrected before the log is lost',
    scenario: scenario(
      1,
      { log: 'slot', onGap: 'repair' },
      {
        commits: [undeliverable, commit(2200, 'a')],
        faults: [{ at: 2300, kind: 'lose log', down: 200 }],
        commands: [{ at: 1000, kind: 'retry' }],
      },
    ),
  },
  {
    name: 'a row in a lost log has the id and key of an expired, undeliverable one',
    scenario: scenario(
      1,
      { log: 'binlog', expires: true },
      {
        commits: [undeliverable, commit(5200, 'a')],
        faults: [
          { at: 5000, kind: 'reuse ids', down: 0 },
          { at: 5300, kind: 'lose log', down: 200 },
        ],
      },
    ),
  },
  {
    name: 'a skipped row is pruned under the id and key of an expired, undeliverable one',
    scenario: scenario(
      1,
      { log: 'binlog', expires: true },
      {
        commits: [undeliverable, commit(3000, 'c'), commit(5200, 'a'), commit(5600, 'c')],
        faults: [{ at: 5000, kind: 'reuse ids', down: 0 }],
        commands: [
          { at: 5100, kind: 'offset forward' },
          { at: 8000, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a new log omits a row with an old id, after an operator has skipped another',
    scenario: scenario(
      1,
      { log: 'binlog', checks: true },
      {
        commits: [
          commit(600, 'a'),
          commit(1200, 'b'.repeat(12)),
          { ...commit(2900, 'w'), isOld: true },
          commit(3500, 'w'),
        ],
        faults: [{ at: 3000, kind: 'omit commits', down: 200, lag: 150 }],
        commands: [{ at: 500, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a replay begins after a repair, and before the commit of one of its rows',
    scenario: scenario(
      745002867,
      { log: 'slot', checks: true },
      {
        commits: [
          commit(703, 'b'),
          { ...commit(937, 'y'), open: 6598 },
          commit(944, 'c'),
          commit(2586, 'b'),
          commit(2714, 'cbb'),
        ],
        faults: [
          { at: 1037, kind: 'omit commits', down: 200, lag: 600 },
          { at: 1110, kind: 'restore store', down: 0, lag: 600 },
        ],
        commands: [{ at: 2806, kind: 'replay', from: 'middle', key: 'c', option: 'none', killAfter: null }],
      },
    ),
  },
  {
    name: 'a call to the store fails during a deletion by pruning',
    scenario: scenario(
      1,
      { log: 'binlog', payloads: true, failingCalls: 0.02 },
      {
        commits: rounds.map((at) => commit(at, 'a')),
        commands: rounds.map((at) => ({ at: at + 600, kind: 'prune' })),
      },
    ),
  },
  {
    name: 'a failover loses commits that a running replay has read',
    scenario: scenario(
      1,
      { log: 'slot', slowest: 400 },
      {
        commits: [commit(100, 'a'), commit(700, 'aaaa')],
        faults: [{ at: 3150, kind: 'failover', down: 0, lag: 2550 }],
        commands: [
          { at: 3000, kind: 'replay', from: 'earliest', key: null, option: 'none', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'an event without a key shares its id with an erased one',
    scenario: scenario(
      1,
      { log: 'slot', payloads: true, deletesRows: true },
      {
        commits: [{ at: 100, rows: [{ key: 'a', fate: 'keyless' }] }, commit(1000, 'a')],
        faults: [{ at: 500, kind: 'reuse ids', down: 0 }],
        commands: [{ at: 4000, kind: 'erase', key: 'a', deletion: 'granted', killAfter: null }],
      },
    ),
  },
  {
    name: 'a failover loses an expired row that a repair has parked, and its id stays unused',
    scenario: scenario(
      19,
      { log: 'slot', expires: true, payloads: true, offersServer: false },
      {
        commits: [
          commit(100, 'b'),
          commit(1879, 'c'),
          commit(2100, 'b'),
          { at: 2149, rows: [{ key: 'a', fate: 'poison' }], open: 250 },
        ],
        faults: [
          { at: 1979, kind: 'lose log', down: 400 },
          { at: 12_000, kind: 'prepared failover', down: 50, lag: 9880 },
        ],
      },
    ),
  },
];
