import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** Rows that were deleted, and ids that were reused. */
export const deletedRows: readonly Found[] = [
  {
    name: 'a row of a gap was taken for an undeliverable one whose id it had reused',
    scenario: scenario(
      501,
      { log: 'slot' },
      {
        commits: [{ at: 19, rows: [{ key: 'c', fate: 'unreadable' }] }, commit(20, 'b'), commit(1_200, 'c')],
        faults: [
          { at: 1_000, kind: 'reuse ids', down: 500 },
          { at: 1_300, kind: 'lose log', down: 400 },
        ],
      },
    ),
  },
  ...[false, true].map((forgetsKeys) => ({
    name: `rows of other keys take ids that expired ${forgetsKeys ? 'without' : 'with'} their keys`,
    scenario: scenario(
      1,
      { log: 'slot', onGap: 'repair', expires: true, samePayloads: true, sameTypes: true, forgetsKeys },
      {
        commits: [commit(100, 'ab'), commit(3900, 'bvc')],
        faults: [
          { at: 3800, kind: 'reuse ids', down: 0 },
          { at: 4000, kind: 'lose log', down: 600 },
        ],
      },
    ),
  })),
  {
    name: 'ids are reused after a start at a watermark that the history has expired',
    scenario: scenario(
      6990,
      { log: 'binlog', expires: true },
      {
        commits: [commit(173, 'b'), commit(904, 'AC'), commit(4050, 'bacab')],
        faults: [
          { at: 3510, kind: 'crash', down: 50 },
          { at: 4000, kind: 'reuse ids', down: 0 },
          { at: 4100, kind: 'lose log', down: 150 },
        ],
        commands: [
          { at: 174, kind: 'hold', key: 'a', lasts: 2500 },
          { at: 265, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'the table is truncated during a gap',
    scenario: scenario(
      1,
      { log: 'slot' },
      {
        commits: [commit(100, 'aa'), commit(900, 'b')],
        faults: [
          { at: 1000, kind: 'reuse ids', down: 0 },
          { at: 1100, kind: 'lose log', down: 600 },
        ],
      },
    ),
  },
  {
    name: 'a row of a gap has the id of a delivered one',
    scenario: scenario(
      1,
      { log: 'slot' },
      {
        commits: [commit(100, 'a'), commit(900, 'bb')],
        faults: [
          { at: 800, kind: 'reuse ids', down: 0 },
          { at: 1100, kind: 'lose log', down: 600 },
        ],
      },
    ),
  },
  {
    name: 'a repair passed over a missing row that was deleted while it was planned',
    scenario: scenario(
      9293,
      { log: 'slot' },
      {
        commits: [commit(1_562, 'C'), commit(2_265, 'ba')],
        faults: [
          { at: 1_583, kind: 'move', down: 0 },
          { at: 2_011, kind: 'lose log', down: 600 },
          { at: 2_279, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 2_584, kind: 'hold', key: 'c', lasts: 300 },
          { at: 2_773, kind: 'repair', killAfter: 70 },
        ],
      },
    ),
  },
  {
    name: 'rows were truncated in a log that a repair then gave up',
    scenario: scenario(
      5005549,
      { log: 'binlog', sharedStore: true, failingCalls: 0.02 },
      {
        commits: [commit(1549, 'c')],
        faults: [
          { at: 700, kind: 'move', down: 50 },
          { at: 2860, kind: 'reuse ids', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'rows were truncated while the first repair was planned',
    scenario: scenario(
      5006832,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 2626,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'flaky' },
            ],
          },
          commit(3269, 'B'),
        ],
        faults: [
          { at: 3194, kind: 'lose log', down: 600 },
          { at: 3304, kind: 'reuse ids', down: 50 },
        ],
      },
    ),
  },
  {
    name: 'a row was deleted after a repair had read it',
    scenario: scenario(
      5009107,
      {
        log: 'slot',
        onGap: 'repair',
        standby: true,
        sharedStore: true,
        expires: true,
        oldRows: 2,
        slowest: 400,
      },
      {
        commits: [commit(295, 'aaB'), { at: 524, rows: [{ key: 'c', fate: 'poison' }] }, commit(618, 'aa')],
        faults: [
          { at: 330, kind: 'lose log', down: 0 },
          { at: 616, kind: 'reuse ids', down: 0 },
        ],
        commands: [{ at: 766, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a failover ended the repetition of a key whose rows were gone',
    scenario: scenario(
      5001609,
      { log: 'binlog', slowest: 400 },
      {
        commits: [
          commit(181, 'baa'),
          commit(853, 'b'),
          commit(864, 'a'),
          commit(869, 'acc'),
          commit(889, 'b'),
          commit(1092, 'aac'),
          commit(1977, 'c'),
          commit(2249, 'baa'),
          commit(3224, 'b'),
        ],
        faults: [
          { at: 1527, kind: 'reuse ids', down: 600 },
          { at: 3250, kind: 'lose offsets', down: 50 },
          { at: 3693, kind: 'failover', down: 0, lag: 2000 },
        ],
        commands: [{ at: 2451, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a row that was never recorded was truncated after a fork',
    scenario: scenario(
      7000750,
      { log: 'binlog', sharedStore: true, failingCalls: 0.02 },
      {
        commits: [commit(265, 'c'), commit(426, 'bc')],
        faults: [
          { at: 440, kind: 'failover', down: 0, lag: 150 },
          { at: 2418, kind: 'reuse ids', down: 50 },
        ],
      },
    ),
  },
  {
    name: 'only lost commits showed that rows were truncated',
    scenario: scenario(
      7004669,
      { log: 'binlog' },
      {
        commits: [
          commit(1346, 'ab'),
          commit(1355, 'b'),
          commit(1386, 'C'),
          commit(1499, 'cc'),
          commit(2561, 'a'),
        ],
        faults: [
          { at: 1363, kind: 'failover', down: 0, lag: 600 },
          { at: 1425, kind: 'reuse ids', down: 50 },
        ],
      },
    ),
  },
  {
    name: 'missing rows were deleted between the scan and their listing',
    scenario: scenario(
      9005415,
      { log: 'binlog', onGap: 'repair', stateTables: true, oldRows: 2, slowest: 400, overflows: true },
      {
        commits: [
          commit(1705, 'b'),
          {
            at: 1944,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          commit(2013, 'b'),
          commit(2207, 'c'),
          {
            at: 3062,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'ok' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          {
            at: 3221,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'a', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 1894, kind: 'lose log', down: 0 },
          { at: 1927, kind: 'lose offsets', down: 0 },
          { at: 2118, kind: 'lose log', down: 0 },
          { at: 3065, kind: 'lose log', down: 0 },
          { at: 3201, kind: 'reuse ids', down: 0 },
        ],
        commands: [{ at: 403, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'only a later truncation showed that the rows of an earlier repair were incomplete',
    scenario: scenario(
      9001394,
      { log: 'slot', standby: true, payloads: true, slowest: 400 },
      {
        commits: [commit(963, 'baa'), commit(1664, 'aaa')],
        faults: [
          { at: 1509, kind: 'reuse ids', down: 600 },
          { at: 1846, kind: 'move', down: 0 },
          { at: 2322, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 202, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
          { at: 348, kind: 'verify' },
          { at: 471, kind: 'verify' },
          { at: 640, kind: 'replay', from: 'middle', key: null, option: 'none', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'rows from before the first start were delivered, and then truncated',
    scenario: scenario(
      9005662,
      { log: 'binlog', oldRows: 2 },
      {
        faults: [
          { at: 2783, kind: 'reuse ids', down: 0 },
          { at: 3805, kind: 'lose log', down: 100 },
        ],
        commands: [{ at: 898, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'rows were truncated while a repair was repeating them',
    scenario: scenario(
      30002891,
      {
        log: 'binlog',
        onGap: 'repair',
        sharedStore: true,
        expires: true,
        neighbour: true,
        slowest: 400,
        overflows: true,
      },
      {
        commits: [commit(133, 'aac'), commit(269, 'caa')],
        faults: [
          { at: 1482, kind: 'lose log', down: 100 },
          { at: 2658, kind: 'reuse ids', down: 600 },
        ],
      },
    ),
  },
  {
    name: 'new rows took the ids of an unfinished repair',
    scenario: scenario(
      30006497,
      { log: 'binlog', onGap: 'repair', oldRows: 2 },
      {
        commits: [commit(1225, 'ca'), commit(3506, 'cbC')],
        faults: [
          { at: 1847, kind: 'lose log', down: 600 },
          { at: 3190, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 156, kind: 'verify' },
          { at: 1552, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 2630, kind: 'prune' },
          { at: 2643, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a restore brings back a repair whose last row was deleted since',
    scenario: scenario(
      41005277,
      { log: 'slot', slowest: 400 },
      {
        commits: [commit(2026, 'aba'), commit(2407, 'a')],
        faults: [
          { at: 2488, kind: 'purge log', lag: 60, down: 50 },
          { at: 3433, kind: 'reuse ids', down: 0 },
          { at: 3740, kind: 'restore store', down: 0, lag: 600 },
        ],
      },
    ),
  },
  {
    name: 'the table stands in for a time without a history, and the outbox deletes its rows',
    scenario: scenario(
      45000221,
      { log: 'binlog', deletesRows: true },
      {
        commits: [commit(2135, 'aBc')],
        commands: [
          { at: 972, kind: 'switch history' },
          { at: 2897, kind: 'switch history' },
          { at: 3501, kind: 'replay', from: 'earliest', key: 'c', option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a failover undoes a truncation after the entries have expired',
    scenario: scenario(
      49014258,
      { log: 'slot', expires: true },
      {
        commits: [commit(893, 'c'), commit(2116, 'c')],
        faults: [
          { at: 3094, kind: 'reuse ids', down: 50 },
          { at: 3508, kind: 'prepared failover', down: 50, lag: 600 },
          { at: 3508, kind: 'lose log', down: 50 },
        ],
      },
    ),
  },
  {
    name: 'a new row takes the id of a lost undeliverable one whose entry has expired',
    scenario: scenario(
      51001009,
      { log: 'slot', expires: true },
      {
        commits: [{ at: 385, rows: [{ key: 'b', fate: 'keyless' }] }],
        faults: [{ at: 2373, kind: 'failover', down: 0, lag: 2000 }],
      },
    ),
  },
  {
    name: 'a skipped row took the id of an undeliverable one whose entry had expired',
    scenario: scenario(
      57006422,
      { log: 'binlog', stateTables: true, expires: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          commit(1778, 'a'),
          commit(2092, 'b'),
          {
            at: 2136,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
          { at: 2156, rows: [{ key: 'b', fate: 'keyless' }] },
          commit(2192, 'a'),
          { at: 2195, rows: [{ key: 'a', fate: 'unreadable' }] },
          { at: 2227, rows: [{ key: 'c', fate: 'keyless' }] },
          commit(2387, 'bbc'),
          { at: 2602, rows: [{ key: 'c', fate: 'keyless' }] },
        ],
        faults: [{ at: 2220, kind: 'reuse ids', down: 50 }],
        commands: [{ at: 3863, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: "a failover brought back a dead letter whose successor's row and log were gone",
    scenario: scenario(
      59009233,
      {
        log: 'slot',
        sharedStore: true,
        history: false,
        deletesRows: true,
        failingCalls: 0.02,
        slowest: 400,
        overflows: true,
      },
      {
        commits: [
          commit(274, 'bcb'),
          commit(277, 'bcc'),
          commit(1771, 'c'),
          commit(2212, 'aa'),
          commit(2424, 'aa'),
          commit(3273, 'baa'),
        ],
        faults: [
          { at: 2268, kind: 'failover', down: 0, lag: 20 },
          { at: 3426, kind: 'prepared failover', down: 0, lag: 150 },
          { at: 3426, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 723, kind: 'switch history' }],
      },
    ),
  },
  {
    name: 'a failover brought back a skipped row whose id a delivered row had taken',
    scenario: scenario(
      60035218,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(321, 'b'), commit(391, 'bac'), commit(3669, 'Cba')],
        faults: [
          { at: 3181, kind: 'reuse ids', down: 0 },
          { at: 3676, kind: 'failover', down: 0, lag: 2000 },
        ],
        commands: [{ at: 516, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a move back found an event that a repair had reported as possibly lost',
    scenario: scenario(
      67002077,
      { log: 'binlog' },
      {
        commits: [commit(423, 'cBC'), commit(1525, 'b'), commit(1663, 'b'), commit(2114, 'bba')],
        faults: [
          { at: 1573, kind: 'failover', down: 0, lag: 600 },
          { at: 1723, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 523, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 839, kind: 'replay', from: 'earliest', key: null, option: 'none', killAfter: null },
          { at: 2049, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a restore undid the note of a deletion just before the expiry',
    scenario: recoveryScenarioOf(950008730),
  },
  {
    name: 'only erased events are recorded when the rows of a gap are deleted',
    scenario: recoveryScenarioOf(974009787),
  },
  {
    name: 'a refused repair gives up its new slot while verify runs',
    scenario: recoveryScenarioOf(975000965),
  },
];
