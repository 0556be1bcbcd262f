import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** Failovers and restores. */
export const failovers: readonly Found[] = [
  {
    name: 'an abandoned plan does not excuse a row that a new server omits',
    scenario: scenario(
      796004942,
      { onGap: 'repair', log: 'binlog', expires: true, slowest: 2, checks: true, offersServer: false },
      {
        commits: [
          commit(83, 'a'),
          commit(841, 'b'),
          { at: 1148, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
        ],
        faults: [
          { at: 1072, kind: 'lose log', down: 100 },
          { at: 1148, kind: 'crash', down: 0 },
          { at: 1440, down: 0, kind: 'shift positions', commits: -20 },
          { at: 1926, kind: 'lose offsets', down: 50 },
        ],
        commands: [],
      },
    ),
  },
  {
    name: 'a store went back to a time without a history, and the offset kept its mark',
    scenario: scenario(
      788023697,
      { log: 'binlog', sharedStore: true, slowest: 2, checks: true, offersServer: false },
      {
        commits: [
          {
            at: 1710,
            rows: [
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'flaky' },
            ],
          },
          { at: 3095, rows: [{ key: 'a', fate: 'flaky' }] },
        ],
        faults: [{ at: 3695, kind: 'prepared failover', down: 50, lag: 600 }],
        commands: [
          { at: 182, kind: 'switch history' },
          { at: 3309, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'a held event shifts into a range that was settled after the checkpoint, and the repair is empty',
    scenario: scenario(
      781004766,
      { log: 'binlog', failingCalls: 0.02, slowest: 2, checks: true, offersServer: false },
      {
        commits: [
          commit(823, 'c'),
          commit(1472, 'b'),
          commit(1527, 'b'),
          commit(1695, 'ccc'),
          commit(2024, 'a'),
        ],
        faults: [
          { at: 2314, kind: 'purge log', lag: 600, down: 50 },
          { at: 2887, down: 0, kind: 'shift positions', commits: 3 },
        ],
        commands: [{ at: 314, kind: 'hold', key: 'b', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'the store loses every checkpoint since the offset was moved back',
    scenario: scenario(
      779002178,
      {
        log: 'binlog',
        sharedStore: true,
        stateTables: true,
        history: false,
        onFailure: 'skip',
        failingCalls: 0.02,
        slowest: 400,
        checks: true,
        offersServer: false,
      },
      {
        commits: [
          commit(382, 'a'),
          commit(878, 'ca'),
          commit(1134, 'cb'),
          {
            at: 1369,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
          { at: 1430, rows: [{ key: 'y', fate: 'ok' }], open: 4621 },
          commit(1637, 'c'),
          {
            at: 2434,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 835, kind: 'failover', down: 0, lag: 600 },
          { at: 1455, kind: 'prepared failover', down: 50, lag: 20 },
          { at: 3371, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [{ at: 2589, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'only the neighbour has followed a failover when the outbox moves',
    scenario: scenario(
      772001483,
      { log: 'binlog', payloads: true, neighbour: true, slowest: 2, checks: true, offersServer: true },
      {
        commits: [commit(2524, 'a')],
        faults: [
          { at: 2621, down: 600, kind: 'omit commits', lag: 150 },
          { at: 3173, kind: 'move', down: 0 },
        ],
        commands: [{ at: 3751, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'events whose entries have expired shift past the offset, and the log is lost while they repeat',
    scenario: scenario(
      771006053,
      { log: 'slot', expires: true, slowest: 40, checks: true, offersServer: true },
      {
        commits: [],
        faults: [
          { at: 1035, down: 600, kind: 'shift positions', commits: 20 },
          { at: 1890, kind: 'lose log', down: 600 },
        ],
        commands: [],
      },
    ),
  },
  {
    name: 'before the check of a new server, the dead letter of a lost commit accounted for an omitted row',
    scenario: scenario(
      763006519,
      { log: 'binlog', sharedStore: true, oldRows: 2, slowest: 400, checks: true, offersServer: true },
      {
        commits: [
          {
            at: 995,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(2605, 'a'),
        ],
        faults: [
          { at: 1052, kind: 'failover', down: 0, lag: 150 },
          { at: 2704, down: 200, kind: 'omit commits', lag: 150 },
        ],
        commands: [{ at: 2841, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'before the check of a new server, verify took an omitted row for a lost one with its id',
    scenario: scenario(
      763006519,
      { log: 'binlog', expires: true, oldRows: 2, slowest: 2, checks: true, offersServer: true },
      {
        commits: [
          {
            at: 995,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(2605, 'a'),
        ],
        faults: [
          { at: 1052, kind: 'failover', down: 0, lag: 150 },
          { at: 2704, down: 200, kind: 'omit commits', lag: 150 },
        ],
        commands: [{ at: 2841, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'moving the offset back in a shifted log voided an entry that did not come again',
    scenario: scenario(
      759001930,
      { log: 'binlog', slowest: 2, checks: true, offersServer: false },
      {
        commits: [commit(516, 'cc'), commit(1428, 'c'), commit(1601, 'a')],
        faults: [{ at: 1819, down: 0, kind: 'shift positions', commits: -1 }],
        commands: [{ at: 2528, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'the rows of a repair that a failover had ended lay beyond the fork',
    scenario: scenario(
      756005405,
      { log: 'binlog', stateTables: true, oldRows: 2, slowest: 2, checks: false, offersServer: false },
      {
        commits: [
          commit(1116, 'a'),
          commit(1677, 'c'),
          {
            at: 3212,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'flaky' },
              { key: 'b', fate: 'flaky' },
            ],
          },
          { at: 3446, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          commit(3548, 'w'),
        ],
        faults: [
          { at: 1279, kind: 'lose log', down: 600 },
          { at: 2359, kind: 'purge log', lag: 600, down: 50 },
          { at: 3927, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [
          { at: 359, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 1449, kind: 'prune' },
          { at: 2217, kind: 'prune' },
          { at: 2254, kind: 'offset forward' },
        ],
      },
    ),
  },
  {
    name: 'a failover lost the only payload of a row that had failed in a repair',
    scenario: scenario(
      751000196,
      { log: 'binlog', stateTables: true, slowest: 2, checks: true },
      {
        commits: [{ at: 3455, rows: [{ key: 'a', fate: 'poison' }] }],
        faults: [
          { at: 3130, down: 600, kind: 'shift positions', commits: 1 },
          { at: 3832, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [],
      },
    ),
  },
  {
    name: 'a new log omitted an undeliverable event that was recorded beyond the offset',
    scenario: scenario(
      751000847,
      { log: 'binlog', oldRows: 2, slowest: 400, checks: true },
      {
        commits: [
          { at: 2218, rows: [{ key: 'b', fate: 'flaky' }] },
          commit(2275, 'c'),
          commit(2371, 'a'),
          { at: 2542, rows: [{ key: 'b', fate: 'unreadable' }] },
        ],
        faults: [{ at: 2628, down: 0, kind: 'omit commits', lag: 150 }],
        commands: [],
      },
    ),
  },
  {
    name: 'a new server had shifted the rows of a repair into its log',
    scenario: scenario(
      747000168,
      { onGap: 'repair', log: 'binlog', expires: true, failingCalls: 0.02, slowest: 2, checks: true },
      {
        commits: [
          commit(357, 'b'),
          { at: 1446, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          commit(1566, 'bcc'),
        ],
        faults: [
          { at: 1462, kind: 'lose log', down: 100 },
          { at: 1746, kind: 'lose log', down: 0 },
          { at: 3824, down: 200, kind: 'shift positions', commits: 20 },
        ],
        commands: [
          { at: 104, kind: 'prune' },
          { at: 319, kind: 'hold', key: 'b', lasts: 2500 },
        ],
      },
    ),
  },
  {
    name: 'a failover lost a row that a repair had parked',
    scenario: scenario(
      745010302,
      { onGap: 'repair', standby: true, log: 'slot', failingCalls: 0.02, slowest: 2, checks: false },
      {
        commits: [
          {
            at: 35,
            rows: [
              { key: 'c', fate: 'unreadable' },
              { key: 'a', fate: 'ok' },
            ],
          },
          {
            at: 2298,
            rows: [
              { key: 'b', fate: 'unreadable' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(2395, 'b'),
        ],
        faults: [
          { at: 100, kind: 'crash', down: 50 },
          { at: 2046, kind: 'lose log', down: 600 },
          { at: 2291, kind: 'lose log', down: 0 },
          { at: 2898, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [{ at: 1834, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'the offset was moved back over a parked event that the new log omits',
    scenario: scenario(
      745008202,
      { log: 'binlog', slowest: 2, checks: true },
      {
        commits: [
          {
            at: 1549,
            rows: [
              { key: 'c', fate: 'unreadable' },
              { key: 'b', fate: 'unreadable' },
            ],
          },
          commit(2093, 'b'),
        ],
        faults: [{ at: 2389, down: 0, kind: 'omit commits', lag: 600 }],
        commands: [
          { at: 3029, kind: 'retry' },
          { at: 3234, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a gap that a start had noted during a failover stayed unrecorded after its repair',
    scenario: scenario(
      673_004_606,
      { log: 'binlog', sharedStore: true, slowest: 400, checks: true },
      {
        commits: [
          commit(253, 'cb'),
          commit(345, 'a'),
          commit(445, 'b'),
          commit(698, 'a'),
          commit(747, 'c'),
          commit(1_192, 'c'),
          { ...commit(1_806, 'w'), isOld: true },
          commit(2_011, 'C'),
        ],
        faults: [
          { at: 790, kind: 'shift positions', down: 0, commits: -1 },
          { at: 2_083, kind: 'failover', down: 600, lag: 20 },
          { at: 2_693, kind: 'lose log', down: 0 },
          { at: 3_630, kind: 'failover', down: 0, lag: 600 },
        ],
      },
    ),
  },
  {
    name: 'the check of a new server waited for an end of the log that the next failover had lost',
    scenario: scenario(
      672_008_095,
      { log: 'binlog', checks: true },
      {
        commits: [{ ...commit(3_224, 'w'), isOld: true }, commit(3_227, 'a')],
        faults: [
          { at: 484, kind: 'prepared failover', down: 484, lag: 150 },
          { at: 3_159, kind: 'shift positions', down: 200, commits: 3 },
          { at: 3_233, kind: 'failover', down: 0, lag: 20 },
        ],
        commands: [{ at: 1_835, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a new server is checked although the offset lies in idle log beyond the fork',
    scenario: scenario(
      671_007_708,
      { log: 'binlog', sharedStore: true, stateTables: true, checks: true },
      {
        commits: [commit(988, 'a')],
        faults: [
          { at: 774, kind: 'failover', down: 600, lag: 774 },
          { at: 1_004, kind: 'shift positions', down: 600, commits: -20 },
        ],
      },
    ),
  },
  {
    name: 'the expiry of lost commits passed for a deletion of rows',
    scenario: scenario(
      671_000_390,
      { log: 'binlog', expires: true, onFailure: 'skip', checks: true },
      {
        commits: [commit(616, 'AA'), commit(2_593, 'aC')],
        faults: [{ at: 664, kind: 'failover', down: 0, lag: 150 }],
      },
    ),
  },
  {
    name: 'the check of a new server took a row with the id of a lost commit for delivered, during the repair of that loss',
    scenario: scenario(
      659_001_103,
      { log: 'binlog', expires: true, failingCalls: 0.02, checks: true },
      {
        commits: [commit(28, 'aa'), { ...commit(1_870, 'w'), isOld: true }, commit(2_856, 'a')],
        faults: [
          { at: 1_403, kind: 'failover', down: 0, lag: 1_403 },
          { at: 3_306, kind: 'shift positions', down: 200, commits: -1 },
        ],
        commands: [
          { at: 349, kind: 'hold', key: 'a', lasts: 2_500 },
          { at: 2_732, kind: 'verify' },
        ],
      },
    ),
  },
  {
    name: 'a repair after a moved offset put a row that the log omits before an earlier event of its key',
    scenario: scenario(
      658_002_875,
      { log: 'slot', stateTables: true, failingCalls: 0.02, checks: true },
      {
        commits: [
          commit(0, 'a'),
          commit(374, 'bb'),
          commit(703, 'b'),
          commit(887, 'a'),
          { ...commit(1_018, 'y'), open: 1_685 },
          commit(1_113, 'a'),
          commit(3_932, 'a'),
        ],
        faults: [
          { at: 1_118, kind: 'omit commits', down: 200, lag: 600 },
          { at: 2_287, kind: 'restore store', down: 50, lag: 600 },
        ],
        commands: [{ at: 1_427, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a repair went on naming a start of the log that a failover had discarded',
    scenario: scenario(
      2,
      { log: 'binlog' },
      {
        commits: [
          commit(50, 'a'),
          commit(700, 'c'),
          commit(1_600, ''),
          commit(1_610, ''),
          commit(2_600, 'b'),
        ],
        faults: [{ at: 2_500, kind: 'failover', down: 0, lag: 1_000 }],
        commands: [
          { at: 100, kind: 'hold', key: 'c', lasts: 6_000 },
          { at: 600, kind: 'offset forward' },
          { at: 1_900, kind: 'repair', killAfter: 1_500 },
        ],
      },
    ),
  },
  {
    name: 'a session recorded events on a promoted server that lacked their effects',
    scenario: scenario(
      1455,
      { log: 'binlog', sharedStore: true, oldRows: 2, slowest: 40 },
      {
        commits: [commit(134, 'bc'), commit(152, 'ab')],
        faults: [{ at: 165, kind: 'failover', down: 0, lag: 20 }],
      },
    ),
  },
  {
    name: 'a span that was cut at a fork grew over its lost commits',
    scenario: scenario(
      573,
      { log: 'slot', payloads: true },
      {
        commits: [commit(286, 'ca'), commit(2272, 'abc'), commit(2777, 'B')],
        faults: [{ at: 2306, kind: 'failover', down: 0, lag: 2000 }],
      },
    ),
  },
  {
    name: 'an offset that was set after a fork kept the settled ranges of the lost timeline',
    scenario: scenario(
      1,
      { log: 'slot', history: false },
      {
        commits: [commit(1200, 'ba'), commit(2000, 'cc')],
        faults: [{ at: 1500, kind: 'failover', down: 50, lag: 400 }],
        commands: [{ at: 0, kind: 'hold', key: 'b', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a prepared failover takes back a hold',
    scenario: scenario(
      1,
      { log: 'slot', sharedStore: true, stateTables: true },
      {
        commits: [commit(2100, 'a')],
        faults: [{ at: 2000, kind: 'prepared failover', down: 0, lag: 2000 }],
        commands: [{ at: 100, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'an offset that was lost during a repair came back without the repair',
    scenario: scenario(
      351,
      { log: 'binlog', onGap: 'repair', slowest: 40 },
      {
        commits: [commit(1623, 'cb')],
        faults: [
          { at: 2189, kind: 'lose log', down: 600 },
          { at: 3008, kind: 'lose offsets', down: 600 },
        ],
      },
    ),
  },
  {
    name: 'a plan whose pages a failover had taken counted as empty',
    scenario: scenario(
      672,
      { log: 'slot', sharedStore: true },
      {
        commits: [commit(131, 'ba')],
        faults: [
          { at: 144, kind: 'lose log', down: 50 },
          { at: 341, kind: 'failover', down: 50, lag: 20 },
        ],
      },
    ),
  },
  {
    name: 'a repair relied on a history that was restored while it was planned',
    scenario: scenario(
      1738,
      { log: 'slot' },
      {
        commits: [commit(243, 'c')],
        faults: [
          { at: 678, kind: 'lose log', down: 100 },
          { at: 837, kind: 'restore store', down: 0, lag: 600 },
        ],
      },
    ),
  },
  {
    name: 'a restore of the store takes the effects of a settled range',
    scenario: scenario(
      2,
      { log: 'slot', slowest: 400 },
      {
        commits: [commit(0, 'a'), commit(14, 'c'), commit(17, 'cbc')],
        faults: [{ at: 174, kind: 'restore store', down: 0, lag: 174 }],
      },
    ),
  },
  {
    name: 'a store without a history is restored under a running owner',
    scenario: scenario(
      1,
      { log: 'binlog', history: false },
      {
        commits: [commit(300, 'a'), commit(1500, 'b'), commit(2500, 'a')],
        faults: [{ at: 1000, kind: 'restore store', down: 0, lag: 900 }],
      },
    ),
  },
  {
    name: 'a failover kept the list of a repair and lost its doubts',
    scenario: scenario(
      5100,
      {
        log: 'binlog',
        sharedStore: true,
        stateTables: true,
        deletesRows: true,
        neighbour: true,
        failingCalls: 0.02,
      },
      {
        commits: [commit(1_709, 'abb')],
        faults: [
          { at: 747, kind: 'move', down: 600 },
          { at: 2_346, kind: 'failover', down: 0, lag: 150 },
        ],
      },
    ),
  },
  {
    name: 'an offset that was lost during its claim came back without its repair',
    scenario: scenario(
      1683,
      { log: 'slot', onGap: 'repair', standby: true, failingCalls: 0.02 },
      {
        commits: [commit(0, 'c'), commit(532, 'c')],
        faults: [
          { at: 141, kind: 'lose log', down: 141 },
          { at: 878, kind: 'lose log', down: 100 },
          { at: 957, kind: 'lose log', down: 0 },
          { at: 1_168, kind: 'lose offsets', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'a repair did not replace an unfinished one that lay after a restored offset',
    scenario: scenario(
      9847,
      { log: 'slot', onGap: 'repair', slowest: 400 },
      {
        commits: [commit(1_483, 'a')],
        faults: [
          { at: 1_895, kind: 'lose log', down: 50 },
          { at: 2_953, kind: 'restore offsets', down: 600, lag: 2_000 },
          { at: 3_701, kind: 'lose log', down: 600 },
        ],
      },
    ),
  },
  {
    name: 'a restored checkpoint from before a fork was read as a position after it',
    scenario: scenario(
      5006781,
      { log: 'binlog', stateTables: true },
      {
        commits: [commit(131, 'b')],
        faults: [
          { at: 1615, kind: 'failover', down: 0, lag: 1615 },
          { at: 2973, kind: 'restore store', down: 600, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'a checkpoint that was restored during a repair passed over the rows after a fork',
    scenario: scenario(
      5002593,
      { log: 'slot', standby: true, oldRows: 2 },
      {
        commits: [
          commit(716, 'c'),
          {
            at: 1659,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'flaky' },
            ],
          },
          commit(1745, 'c'),
        ],
        faults: [
          { at: 1744, kind: 'failover', down: 50, lag: 1744 },
          { at: 1744, kind: 'lose log', down: 50 },
          { at: 2314, kind: 'restore store', down: 0, lag: 150 },
        ],
        commands: [
          { at: 31, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a repair waited for ever after the store had gone back behind its last row',
    scenario: scenario(
      5006990,
      { log: 'slot', stateTables: true, slowest: 400 },
      {
        commits: [
          commit(1783, 'c'),
          commit(1797, 'ba'),
          commit(1807, 'b'),
          commit(1826, 'bb'),
          commit(1864, 'cba'),
        ],
        faults: [
          { at: 1878, kind: 'lose log', down: 50 },
          { at: 3639, kind: 'restore store', down: 600, lag: 150 },
        ],
        commands: [{ at: 2823, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a settled range beyond a fork enclosed a repair',
    scenario: scenario(
      5007223,
      {
        log: 'binlog',
        onGap: 'repair',
        standby: true,
        sharedStore: true,
        stateTables: true,
        failingCalls: 0.02,
        slowest: 400,
      },
      {
        commits: [commit(683, 'CB')],
        faults: [
          { at: 865, kind: 'failover', down: 0, lag: 150 },
          { at: 865, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 3102, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a restore brought back an offset that an operator had set',
    scenario: scenario(
      5001562,
      { log: 'slot' },
      {
        commits: [commit(2417, 'b')],
        faults: [{ at: 3193, kind: 'restore offsets', down: 50, lag: 2000 }],
        commands: [{ at: 886, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: "a former owner's handler ended after the new owner's",
    scenario: scenario(
      9479,
      { log: 'slot', onGap: 'repair', standby: true, expires: true, slowest: 400 },
      {
        commits: [
          commit(497, 'b'),
          commit(615, 'aba'),
          commit(2104, 'abb'),
          commit(2183, 'ab'),
          commit(2767, 'c'),
          commit(2958, 'c'),
          commit(2958, 'b'),
          commit(3251, 'a'),
          commit(3329, 'c'),
          commit(3417, 'c'),
          commit(3668, 'b'),
          commit(3777, 'bb'),
        ],
        faults: [
          { at: 544, kind: 'restore store', down: 544, lag: 150 },
          { at: 2082, kind: 'lose log', down: 0 },
          { at: 2327, kind: 'lose log', down: 0 },
          { at: 3707, kind: 'purge log', lag: 600, down: 0 },
        ],
        commands: [{ at: 3921, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a fork on a new cluster made the spans of the old one void',
    scenario: scenario(
      7006511,
      { log: 'binlog', sharedStore: true },
      {
        commits: [commit(1011, 'bC')],
        faults: [
          { at: 835, kind: 'move', down: 50 },
          { at: 1136, kind: 'failover', down: 0, lag: 150 },
        ],
      },
    ),
  },
  {
    name: 'a second restore came while a key was repeating its events',
    scenario: scenario(
      8003059,
      { log: 'binlog', stateTables: true, history: false, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          commit(1904, 'c'),
          commit(1909, 'b'),
          commit(1983, 'a'),
          commit(2194, 'cab'),
          commit(2797, 'cc'),
        ],
        faults: [
          { at: 1173, kind: 'crash', down: 0 },
          { at: 2043, kind: 'purge log', lag: 150, down: 50 },
          { at: 2211, kind: 'restore store', down: 0, lag: 600 },
          { at: 3887, kind: 'restore store', down: 0, lag: 600 },
        ],
        commands: [{ at: 493, kind: 'hold', key: 'c', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a failover loses commits, and the checkpoints since a move',
    scenario: scenario(
      41015266,
      { log: 'slot', sharedStore: true },
      {
        commits: [commit(1264, 'bcB')],
        faults: [
          { at: 952, kind: 'move', down: 600 },
          { at: 3096, kind: 'failover', down: 600, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'a failover of a binlog loses commits, and the checkpoints since a move',
    scenario: scenario(
      41019077,
      { log: 'binlog', sharedStore: true, stateTables: true, oldRows: 2 },
      {
        commits: [commit(1721, 'ccb')],
        faults: [
          { at: 318, kind: 'move', down: 0 },
          { at: 2638, kind: 'failover', down: 50, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'the store is restored after the offset was moved among settled events',
    scenario: scenario(
      45000377,
      { log: 'slot', stateTables: true, oldRows: 2, slowest: 400 },
      {
        commits: [commit(34, 'ccc'), commit(38, 'aaA')],
        faults: [{ at: 1729, kind: 'restore store', down: 600, lag: 1729 }],
        commands: [{ at: 1692, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a failover took the end of the log that a repair was reading up to',
    scenario: scenario(
      911277,
      { log: 'slot', sharedStore: true },
      {
        commits: [commit(116, 'ba')],
        faults: [
          { at: 132, kind: 'lose log', down: 50 },
          { at: 356, kind: 'failover', down: 50, lag: 20 },
        ],
      },
    ),
  },
  {
    name: 'the mark of a restored offset took a span out of its generation',
    scenario: scenario(
      911805,
      { log: 'binlog', sharedStore: true, onGap: 'repair', standby: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          {
            at: 669,
            rows: [
              { key: 'a', fate: 'unreadable' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 852, kind: 'lose log', down: 0 },
          { at: 3049, kind: 'move', down: 600 },
          { at: 3333, kind: 'restore offsets', down: 600, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'the same with other delays',
    scenario: scenario(
      1,
      { log: 'binlog', sharedStore: true, onGap: 'repair', standby: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          {
            at: 669,
            rows: [
              { key: 'a', fate: 'unreadable' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 852, kind: 'lose log', down: 0 },
          { at: 3049, kind: 'move', down: 600 },
          { at: 3333, kind: 'restore offsets', down: 600, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: "a failover took a plan's gap note just before the plan was finished",
    scenario: scenario(
      1006919,
      { log: 'slot', sharedStore: true },
      {
        commits: [commit(116, 'ba')],
        faults: [
          { at: 132, kind: 'lose log', down: 50 },
          { at: 356, kind: 'failover', down: 50, lag: 20 },
        ],
      },
    ),
  },
  {
    name: 'a failover during a start cut the history under a stream of the former timeline',
    scenario: scenario(
      1008388,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(2086, 'c')],
        faults: [
          { at: 3448, kind: 'lose offsets', down: 50 },
          { at: 3512, kind: 'failover', down: 0, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'a start claimed a range beyond a fork, and failed before its first commit',
    scenario: scenario(
      1003301,
      { log: 'slot', stateTables: true, expires: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [commit(302, 'ca'), commit(2934, 'ccc'), commit(2979, 'b')],
        faults: [
          { at: 876, kind: 'crash', down: 600 },
          { at: 1760, kind: 'restore store', down: 600, lag: 20 },
          { at: 3573, kind: 'failover', down: 0, lag: 600 },
        ],
        commands: [
          { at: 975, kind: 'offset back' },
          { at: 3324, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'the offset was lost during a start, and the checkpoint came back with the new timeline',
    scenario: scenario(
      58007566,
      { log: 'binlog' },
      {
        commits: [commit(221, 'cca'), commit(231, 'bAa'), commit(2306, 'c'), commit(2433, 'aa')],
        faults: [
          { at: 2189, kind: 'failover', down: 50, lag: 2000 },
          { at: 2432, kind: 'lose offsets', down: 0 },
        ],
        commands: [
          { at: 2123, kind: 'switch history' },
          { at: 3020, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a failover lost the commit of a row that a repair had delivered',
    scenario: scenario(
      60016934,
      { log: 'slot', onGap: 'repair', slowest: 400 },
      {
        commits: [
          { at: 739, rows: [{ key: 'a', fate: 'keyless' }] },
          commit(1518, 'bc'),
          {
            at: 1560,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'unreadable' },
            ],
          },
        ],
        faults: [
          { at: 1519, kind: 'lose log', down: 0 },
          { at: 2133, kind: 'failover', down: 0, lag: 600 },
        ],
      },
    ),
  },
  {
    name: 'a restore had taken the record of an event whose commit a failover then lost',
    scenario: scenario(
      64000209,
      { log: 'slot' },
      {
        commits: [commit(962, 'c')],
        faults: [
          { at: 1162, kind: 'restore store', down: 50, lag: 150 },
          { at: 1246, kind: 'failover', down: 0, lag: 1246 },
        ],
      },
    ),
  },
  {
    name: 'a failover lost commits while a restored checkpoint was repaired',
    scenario: scenario(
      64006845,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 487,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'ok' },
              { key: 'a', fate: 'unreadable' },
            ],
          },
          commit(2034, 'c'),
          {
            at: 2942,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
        ],
        faults: [
          { at: 926, kind: 'lose log', down: 50 },
          { at: 3170, kind: 'restore store', down: 50, lag: 2000 },
          { at: 3386, kind: 'failover', down: 0, lag: 2000 },
        ],
      },
    ),
  },
  {
    name: 'the offset of a repair was lost during its start, and the checkpoint had the same position',
    scenario: scenario(
      6002463,
      { log: 'binlog' },
      {
        commits: [commit(1, 'cca'), commit(431, 'bAa'), commit(2090, 'c')],
        faults: [
          { at: 2033, kind: 'failover', down: 50, lag: 2000 },
          { at: 2414, kind: 'lose offsets', down: 0 },
        ],
        commands: [
          { at: 2341, kind: 'switch history' },
          { at: 3073, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'an offset was moved twice, and a restore took the dead letter of its range',
    scenario: scenario(
      67009341,
      { log: 'binlog' },
      {
        commits: [commit(172, 'bbA')],
        faults: [{ at: 1084, kind: 'restore store', down: 600, lag: 1084 }],
        commands: [
          { at: 757, kind: 'offset back' },
          { at: 835, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a start with a history again was killed after its claim, and the server changed',
    scenario: scenario(
      75003575,
      { log: 'slot', sharedStore: true, checks: true },
      {
        commits: [commit(2684, 'c')],
        faults: [{ at: 3416, kind: 'prepared failover', down: 50, lag: 150 }],
        commands: [
          { at: 2481, kind: 'switch history' },
          { at: 3003, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'the positions had shifted on a new server, and only an undeliverable dead letter could show it',
    scenario: {
      seed: 759725456,
      setup: {
        onGap: 'stop',
        standby: false,
        log: 'slot',
        sharedStore: true,
        stateTables: false,
        history: true,
        payloads: false,
        expires: false,
        deletesRows: false,
        samePayloads: false,
        oldRows: 0,
        onFailure: 'park',
        onReplayStart: false,
        neighbour: false,
        failingCalls: 0,
        slowest: 2,
        overflows: false,
        checks: true,
        orderedBy: 'id',
      },
      commits: [
        { at: 2943, rows: [{ key: 'c', fate: 'ok' }] },
        {
          at: 3277,
          rows: [
            { key: 'c', fate: 'ok' },
            { key: 'b', fate: 'ok' },
            { key: 'c', fate: 'unreadable' },
          ],
        },
      ],
      faults: [{ at: 3587, down: 200, kind: 'shift positions', commits: 1 }],
      commands: [],
    },
  },
  {
    name: 'positions that had shifted passed the check if nothing was left of a purged log, and a replay then lacked an event',
    scenario: scenario(
      6500082,
      { log: 'slot', checks: true },
      {
        commits: [commit(2207, 'a'), commit(2704, 'b'), commit(3997, 'w')],
        faults: [
          { at: 2936, kind: 'purge log', lag: 600, down: 50 },
          { at: 2984, kind: 'shift positions', commits: -20, down: 0 },
        ],
        commands: [{ at: 936, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'an event was shifted into a settled range that had no event',
    scenario: {
      seed: 653002895,
      setup: {
        onGap: 'repair',
        standby: false,
        log: 'binlog',
        sharedStore: true,
        stateTables: false,
        history: true,
        payloads: false,
        expires: false,
        deletesRows: false,
        samePayloads: false,
        oldRows: 0,
        onFailure: 'park',
        onReplayStart: false,
        neighbour: false,
        failingCalls: 0,
        slowest: 400,
        overflows: false,
        checks: true,
        orderedBy: 'id',
      },
      commits: [
        {
          at: 933,
          rows: [
            { key: 'a', fate: 'ok' },
            { key: 'c', fate: 'ok' },
            { key: 'a', fate: 'ok' },
          ],
        },
        { at: 2235, rows: [{ key: 'a', fate: 'ok' }] },
      ],
      faults: [
        { at: 1857, kind: 'lose log', down: 600 },
        { at: 3012, down: 600, kind: 'shift positions', commits: -1 },
      ],
      commands: [],
    },
  },
  {
    name: 'a failover lost the list of a repair, and the check of the new server offered to accept that',
    scenario: scenario(
      73012,
      { log: 'binlog', onGap: 'repair', sharedStore: true, checks: true, horizon: 'wrapped' },
      {
        commits: [commit(3_115, 'aa')],
        faults: [
          { at: 3_118, kind: 'lose log', down: 0 },
          { at: 3_459, kind: 'failover', down: 50, lag: 150 },
        ],
      },
    ),
  },
  {
    name: 'a replay read past the history on a server that no owner had checked',
    scenario: recoveryScenarioOf(917009556),
  },
  {
    name: 'the SQL store was restored during the check of a new server',
    scenario: recoveryScenarioOf(917014915),
  },
  {
    name: 'a start saved the ranges ahead of the checkpoint as ordinary ones, and a failover refuted the log',
    scenario: recoveryScenarioOf(951007118),
  },
  {
    name: 'a rebuild trusted the unread log of a server that no owner had checked',
    scenario: recoveryScenarioOf(952007432),
  },
  {
    name: 'new rows took the ids of lost commits that the baseline listed',
    scenario: recoveryScenarioOf(970005124),
  },
  {
    name: "a standby took another process's repair for a passed check, and a restore undid the repair",
    scenario: recoveryScenarioOf(970009419),
  },
  {
    name: 'an offset of the lost timeline came back between the load and the claim of a repair',
    scenario: recoveryScenarioOf(974003898),
  },
  {
    name: "an undeliverable row of the baseline's sample counted as changed",
    scenario: recoveryScenarioOf(975007366),
  },
  {
    name: 'a failover follows a crash that has kept a settled event out of the history',
    scenario: recoveryScenarioOf(975003711),
  },
  {
    name: "an interrupted repair hid that the dead letters' positions had shifted",
    scenario: recoveryScenarioOf(978002393),
  },
  {
    name: 'a failover brings back entries while later ones expire',
    scenario: recoveryScenarioOf(980020316),
  },
  {
    name: 'a failover loses a row that a repair has read and skipped',
    scenario: recoveryScenarioOf(983007976),
  },
];
