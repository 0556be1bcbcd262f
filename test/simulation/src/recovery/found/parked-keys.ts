import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** The order of parked keys. */
export const parkedKeys: readonly Found[] = [
  {
    name: 'a corrected row joined a held key between two of its rows, which the log then lost',
    scenario: scenario(
      384284071,
      { log: 'slot', onGap: 'stop', slowest: 2, checks: false, offersServer: true },
      {
        commits: [
          {
            at: 1004,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'b', fate: 'keyless' },
              { key: 'c', fate: 'keyless' },
            ],
          },
          commit(1313, 'c'),
          commit(1491, 'c'),
        ],
        faults: [{ at: 1534, kind: 'purge log', lag: 60, down: 0 }],
        commands: [
          { at: 74, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 1209, kind: 'retry' },
        ],
      },
    ),
  },
  {
    name: 'a restore and a release gave the holds the revision that the owner had',
    scenario: scenario(
      789001207,
      { log: 'slot', slowest: 2, checks: false, offersServer: true },
      {
        commits: [commit(3461, 'b')],
        faults: [
          { at: 684, kind: 'lose log', down: 600 },
          { at: 3604, kind: 'restore offsets', down: 0, lag: 2000 },
        ],
        commands: [
          { at: 880, kind: 'hold', key: 'b', lasts: 2500 },
          { at: 3176, kind: 'hold', key: 'c', lasts: 2500 },
        ],
      },
    ),
  },
  {
    name: 'a purged log also omits the commit of a dead letter that was never recorded',
    scenario: scenario(
      772000648,
      { log: 'binlog', failingCalls: 0.02, slowest: 2, overflows: true, checks: true, offersServer: true },
      {
        commits: [
          {
            at: 1494,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'a', fate: 'keyless' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(2960, 'c'),
          commit(3043, 'c'),
          {
            at: 3201,
            rows: [
              { key: 'b', fate: 'unreadable' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
        ],
        faults: [
          { at: 1772, kind: 'failover', down: 600, lag: 20 },
          { at: 3115, kind: 'crash', down: 50 },
          { at: 3188, kind: 'purge log', lag: 150, down: 0 },
          { at: 3584, down: 0, kind: 'omit commits', lag: 600 },
        ],
        commands: [{ at: 1638, kind: 'hold', key: 'c', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'the offset was lost after a repair had moved the dead letters of an overflowed key',
    scenario: scenario(
      766006492,
      {
        log: 'binlog',
        sharedStore: true,
        neighbour: true,
        failingCalls: 0.02,
        slowest: 40,
        overflows: true,
        checks: false,
        offersServer: true,
      },
      {
        commits: [commit(281, 'b'), commit(289, 'bb'), commit(2309, 'b')],
        faults: [
          { at: 318, kind: 'prepared failover', down: 0, lag: 20 },
          { at: 2453, kind: 'failover', down: 50, lag: 2000 },
          { at: 3605, kind: 'lose offsets', down: 600 },
        ],
        commands: [{ at: 2140, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a repair stored the events that a held key had in memory behind those that had overflowed',
    scenario: scenario(
      1,
      { log: 'binlog', onGap: 'repair', overflows: true },
      {
        commits: [commit(100, 'a'), commit(1_400, 'ccc'), commit(1_450, 'c'), commit(1_700, 'c')],
        faults: [{ at: 2_400, kind: 'purge log', down: 0, lag: 800 }],
        commands: [{ at: 202, kind: 'hold', key: 'c', lasts: 2_500 }],
      },
    ),
  },
  {
    name: 'an undeliverable row of a gap was taken for the dead letter whose id it had reused',
    scenario: scenario(
      5537,
      { log: 'binlog', failingCalls: 0.02 },
      {
        commits: [
          {
            at: 853,
            rows: [
              { key: 'a', fate: 'unreadable' },
              { key: 'a', fate: 'ok' },
            ],
          },
          { at: 2_755, rows: [{ key: 'b', fate: 'unreadable' }] },
          {
            at: 3_347,
            rows: [
              { key: 'b', fate: 'unreadable' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'unreadable' },
            ],
          },
        ],
        faults: [{ at: 1_395, kind: 'failover', down: 0, lag: 600 }],
      },
    ),
  },
  {
    name: 'a dead letter that was never recorded lost its row',
    scenario: scenario(
      5004020,
      { log: 'slot' },
      {
        commits: [
          {
            at: 0,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'c', fate: 'ok' },
              { key: 'a', fate: 'flaky' },
            ],
          },
        ],
        faults: [{ at: 624, kind: 'reuse ids', down: 600 }],
        commands: [{ at: 467, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a repair stored an unrecorded dead letter again, behind a newer one that the log still had',
    scenario: scenario(
      2126,
      { log: 'binlog' },
      {
        commits: [commit(653, 'Abc'), commit(1651, 'a'), commit(1755, 'a')],
        faults: [{ at: 1808, kind: 'purge log', lag: 150, down: 50 }],
      },
    ),
  },
  {
    name: 'a corrected row parked its new key from before an event that was held',
    scenario: scenario(
      2122,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 1030,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'keyless' },
            ],
          },
          commit(2066, 'c'),
          commit(3317, 'c'),
        ],
        faults: [{ at: 3452, kind: 'purge log', lag: 600, down: 0 }],
        commands: [
          { at: 1452, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 2930, kind: 'retry' },
        ],
      },
    ),
  },
  {
    name: 'a repair stored a repeated event behind the recorded dead letter that had followed it',
    scenario: scenario(
      7000111,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 1107,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
        ],
        faults: [
          { at: 1758, kind: 'failover', down: 600, lag: 150 },
          { at: 2770, kind: 'purge log', lag: 60, down: 0 },
        ],
        commands: [{ at: 1310, kind: 'hold', key: 'c', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a repair repeated an event after the offset was lost, and not its dead letter',
    scenario: scenario(
      7001051,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(501, 'ba'), commit(636, 'A'), commit(1464, 'cC')],
        faults: [
          { at: 1238, kind: 'prepared failover', down: 600, lag: 600 },
          { at: 2393, kind: 'lose offsets', down: 600 },
          { at: 3146, kind: 'lose log', down: 50 },
        ],
      },
    ),
  },
  {
    name: 'an offset was moved back over a skipped event of a parked key',
    scenario: scenario(
      22207,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 373,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'c', fate: 'poison' },
            ],
          },
          commit(470, 'c'),
          commit(753, 'c'),
        ],
        commands: [
          { at: 420, kind: 'offset forward' },
          { at: 1387, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'an offset was moved back over a repaired event of a parked key',
    scenario: scenario(
      7006456,
      { log: 'binlog', sharedStore: true, oldRows: 2 },
      {
        commits: [commit(2824, 'ac'), commit(3223, 'C'), commit(3691, 'C')],
        faults: [
          { at: 1835, kind: 'move', down: 50 },
          { at: 2112, kind: 'prepared failover', down: 50, lag: 20 },
        ],
        commands: [
          { at: 2323, kind: 'prune' },
          { at: 2505, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a repair stored an unrecorded event behind the dead letter that had followed it',
    scenario: scenario(
      8001804,
      { log: 'slot', oldRows: 2 },
      {
        commits: [
          commit(2203, 'b'),
          { at: 2586, rows: [{ key: 'c', fate: 'keyless' }] },
          {
            at: 2857,
            rows: [
              { key: 'b', fate: 'unreadable' },
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 2225, kind: 'restore store', down: 0, lag: 20 },
          { at: 3008, kind: 'lose log', down: 100 },
        ],
      },
    ),
  },
  {
    name: 'a dead letter beyond a fork was ahead of an offset that an operator had set',
    scenario: scenario(
      8000280,
      { log: 'binlog', history: false, slowest: 400 },
      {
        commits: [commit(2177, 'a'), commit(2354, 'C'), commit(2668, 'a')],
        faults: [{ at: 3194, kind: 'failover', down: 50, lag: 2000 }],
      },
    ),
  },
  {
    name: 'a row of a gap that had reused the id of a dead letter was taken for it',
    scenario: scenario(
      9002515,
      { log: 'slot' },
      {
        commits: [
          commit(1851, 'c'),
          commit(1943, 'a'),
          commit(1950, 'a'),
          commit(1986, 'c'),
          {
            at: 2270,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'poison' },
              { key: 'b', fate: 'flaky' },
            ],
          },
          {
            at: 3291,
            rows: [
              { key: 'a', fate: 'flaky' },
              { key: 'b', fate: 'poison' },
              { key: 'a', fate: 'poison' },
            ],
          },
          commit(3340, 'baB'),
        ],
        faults: [
          { at: 2563, kind: 'reuse ids', down: 600 },
          { at: 3330, kind: 'lose log', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'a repair recorded a repeated dead letter before an older event of the log',
    scenario: scenario(
      30000657,
      { log: 'slot', sharedStore: true, slowest: 400 },
      {
        commits: [
          { at: 1948, rows: [{ key: 'a', fate: 'poison' }] },
          commit(2028, 'a'),
          commit(2044, 'c'),
          commit(2054, 'a'),
        ],
        faults: [{ at: 2078, kind: 'purge log', lag: 60, down: 0 }],
      },
    ),
  },
  {
    name: 'a crash followed the move of a corrected row to a held key',
    scenario: scenario(
      2122,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 1030,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'keyless' },
            ],
          },
          commit(2066, 'c'),
          commit(3317, 'c'),
        ],
        faults: [{ at: 3452, kind: 'crash', down: 0 }],
        commands: [
          { at: 1452, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 2930, kind: 'retry' },
        ],
      },
    ),
  },
  {
    name: 'an operator skipped the only dead letter that a repair had placed behind its rows',
    scenario: scenario(
      40006036,
      { log: 'slot', onGap: 'repair' },
      {
        commits: [
          commit(0, 'b'),
          {
            at: 14,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'poison' },
              { key: 'a', fate: 'flaky' },
            ],
          },
          commit(29, 'bA'),
        ],
        faults: [
          { at: 704, kind: 'lose log', down: 600 },
          { at: 3166, kind: 'prepared failover', down: 600, lag: 20 },
          { at: 3802, kind: 'prepared failover', down: 600, lag: 2000 },
        ],
        commands: [
          { at: 264, kind: 'hold', key: 'b', lasts: 2500 },
          { at: 3827, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'a repair placed the second of two dead letters of one event',
    scenario: scenario(
      1,
      { log: 'binlog', onGap: 'repair', overflows: true },
      {
        commits: [commit(1141, 'ccb'), commit(1147, 'bb'), commit(1624, 'b'), commit(2025, 'b')],
        faults: [
          { at: 1254, kind: 'lose log', down: 100 },
          { at: 1776, kind: 'restore store', down: 0, lag: 150 },
          { at: 2242, kind: 'purge log', lag: 600, down: 0 },
        ],
        commands: [{ at: 242, kind: 'hold', key: 'b', lasts: 2500 }],
      },
    ),
  },
  {
    name: "a dead letter's effect is lost in a restore, and its mark is written afterwards",
    scenario: scenario(
      41000292,
      { log: 'binlog', stateTables: true, slowest: 400, overflows: true },
      {
        commits: [
          commit(358, 'c'),
          { at: 525, rows: [{ key: 'c', fate: 'unreadable' }] },
          {
            at: 676,
            rows: [
              { key: 'a', fate: 'keyless' },
              { key: 'c', fate: 'ok' },
              { key: 'a', fate: 'ok' },
            ],
          },
          commit(1227, 'acc'),
          commit(1271, 'bc'),
          commit(1869, 'b'),
          commit(2737, 'b'),
          commit(2830, 'b'),
        ],
        faults: [
          { at: 1252, kind: 'crash', down: 0 },
          { at: 2571, kind: 'restore store', down: 600, lag: 2000 },
          { at: 3475, kind: 'restore store', down: 0, lag: 150 },
        ],
      },
    ),
  },
  {
    name: 'a skipped row is repaired behind a dead letter that has no record',
    scenario: scenario(
      41003854,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 1382,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'unreadable' },
              { key: 'a', fate: 'keyless' },
            ],
          },
          commit(2337, 'b'),
          commit(3026, 'bc'),
        ],
        faults: [{ at: 3685, kind: 'lose log', down: 600 }],
        commands: [{ at: 2238, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'two keyless rows with one id move to their key together',
    scenario: scenario(
      47012207,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 765,
            rows: [
              { key: 'a', fate: 'keyless' },
              { key: 'c', fate: 'poison' },
            ],
          },
          { at: 890, rows: [{ key: 'a', fate: 'unreadable' }] },
          { at: 1024, rows: [{ key: 'a', fate: 'keyless' }] },
        ],
        faults: [{ at: 982, kind: 'failover', down: 0, lag: 982 }],
      },
    ),
  },
  {
    name: 'a move back put a dead letter behind a later row that a repair had stored',
    scenario: scenario(
      5009,
      { log: 'binlog', failingCalls: 0.02 },
      {
        commits: [
          commit(50, 'bBB'),
          commit(403, 'acC'),
          commit(2118, 'b'),
          {
            at: 3335,
            rows: [
              { key: 'b', fate: 'poison' },
              { key: 'c', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
        ],
        faults: [{ at: 2404, kind: 'failover', down: 0, lag: 2000 }],
        commands: [{ at: 3263, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a move back over two repairs took a dead letter from between their rows',
    scenario: scenario(
      900015,
      { log: 'binlog', onGap: 'repair', standby: true },
      {
        commits: [
          commit(70, 'aC'),
          commit(370, 'cc'),
          commit(770, 'c'),
          commit(1090, 'c'),
          commit(2470, 'ac'),
          commit(2870, 'a'),
          commit(3190, 'cc'),
          commit(5470, 'a'),
        ],
        faults: [
          { at: 1070, kind: 'failover', down: 0, lag: 390 },
          { at: 3170, kind: 'failover', down: 0, lag: 390 },
          { at: 4737, kind: 'crash', down: 0 },
        ],
        // Only a process without a history makes such a move.
        commands: [
          { at: 4100, kind: 'switch history' },
          { at: 4470, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a repair that resumed at its checkpoint stored dead letters again behind its later row',
    scenario: scenario(
      39,
      { log: 'slot', oldRows: 2, standby: true },
      {
        commits: [
          commit(720, 'c'),
          {
            at: 1664,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'flaky' },
            ],
          },
          commit(1762, 'c'),
        ],
        faults: [
          { at: 1733, kind: 'lose log', down: 50 },
          { at: 1754, kind: 'failover', down: 50, lag: 1753 },
          { at: 2335, kind: 'restore store', down: 0, lag: 126 },
        ],
        commands: [
          { at: 48, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a planned row was matched with the dead letter of an older row that had its id',
    scenario: scenario(
      58001683,
      { log: 'binlog', overflows: true },
      {
        commits: [
          {
            at: 4,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'a', fate: 'poison' },
              { key: 'c', fate: 'ok' },
            ],
          },
          {
            at: 202,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'flaky' },
              { key: 'b', fate: 'poison' },
            ],
          },
          commit(1629, 'c'),
          {
            at: 1633,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'ok' },
            ],
          },
          commit(1706, 'a'),
          commit(1735, 'c'),
          commit(1761, 'a'),
        ],
        faults: [
          { at: 325, kind: 'reuse ids', down: 325 },
          { at: 2367, kind: 'purge log', lag: 600, down: 50 },
        ],
        commands: [{ at: 367, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'skipped rows between two overflowed events were repaired ahead of the first',
    scenario: scenario(
      70005904,
      { log: 'slot', slowest: 400, overflows: true },
      {
        commits: [commit(330, 'bcb'), commit(2202, 'aaa'), commit(2381, 'aa'), commit(2783, 'a')],
        faults: [{ at: 2972, kind: 'purge log', lag: 150, down: 50 }],
        commands: [{ at: 2274, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a second repair put rows behind the later dead letters of a key to which a keyless row had moved',
    scenario: scenario(
      671_004_435,
      { log: 'binlog', onGap: 'repair', standby: true, sharedStore: true, stateTables: true, slowest: 400 },
      {
        commits: [
          { at: 426, rows: [{ key: 'b', fate: 'poison' }, ...commit(0, 'bc').rows] },
          commit(961, 'acB'),
          {
            at: 1_108,
            rows: [{ key: 'c', fate: 'unreadable' }, { key: 'c', fate: 'keyless' }, ...commit(0, 'C').rows],
          },
          commit(1_393, 'bc'),
          commit(1_908, 'cca'),
        ],
        faults: [
          { at: 1_258, kind: 'lose log', down: 100 },
          { at: 2_323, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 1_172, kind: 'retry' }],
      },
    ),
  },
  {
    name: 'a corrected row moved to its key before a repair had read an older row of that key',
    scenario: scenario(
      4203041,
      {
        onGap: 'repair',
        log: 'slot',
        sharedStore: true,
        stateTables: true,
        expires: true,
        onFailure: 'skip',
        failingCalls: 0.02,
        slowest: 400,
        offersServer: true,
        horizon: 'attached',
      },
      {
        commits: [
          commit(70, 'a'),
          commit(155, 'b'),
          {
            at: 191,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'b', fate: 'poison' },
              { key: 'a', fate: 'unreadable' },
            ],
          },
          {
            at: 240,
            rows: [
              { key: 'c', fate: 'unreadable' },
              { key: 'a', fate: 'keyless' },
              { key: 'b', fate: 'ok' },
            ],
          },
          { at: 263, rows: [{ key: 'b', fate: 'keyless' }] },
          {
            at: 853,
            rows: [
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'unreadable' },
              { key: 'b', fate: 'ok' },
            ],
          },
          {
            at: 1205,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          commit(1310, 'c'),
          commit(1326, 'b'),
          commit(1376, 'c'),
          commit(1452, 'a'),
          { at: 1453, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          commit(1748, 'w'),
          commit(2132, 'a'),
          {
            at: 2225,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'flaky' },
            ],
          },
          commit(2314, 'a'),
          commit(2410, 'b'),
          commit(3277, 'b'),
        ],
        faults: [
          { at: 837, kind: 'restore offsets', down: 600, lag: 20 },
          { at: 1506, kind: 'purge log', lag: 60, down: 0 },
          { at: 2579, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 46, kind: 'hold', key: 'b', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a dead letter that a repair had moved passed for one of its own rows',
    scenario: recoveryScenarioOf(910007844),
  },
  {
    name: 'a corrected row had moved ahead of a held event, and was gone when the log was lost',
    scenario: recoveryScenarioOf(914001063),
  },
  {
    name: 'the first dead letters had no entries, and a skipped row lay before later ones',
    scenario: recoveryScenarioOf(917004302),
  },
  {
    name: 'a corrected row moved to its key ahead of an older event that waited to be stored',
    scenario: { ...recoveryScenarioOf(921024331), seed: 212 },
  },
  {
    name: "a repair's rows overtook a dead letter at the very position of the offset",
    scenario: recoveryScenarioOf(971011075),
  },
  {
    name: 'the log is lost while a move back stores a skipped row behind newer dead letters',
    scenario: recoveryScenarioOf(974001110),
  },
  {
    name: "a move back stored a key's events again, behind a newer corrected row",
    scenario: recoveryScenarioOf(978002346),
  },
];
