import { PLAIN_SETUP, type Fate, type RecoveryScenario, type Setup } from './scenario.js';

type Steps = Partial<Pick<RecoveryScenario, 'commits' | 'faults' | 'commands'>>;

function scenario(seed: number, setup: Pick<Setup, 'log'> & Partial<Setup>, steps: Steps): RecoveryScenario {
  return { seed, setup: { ...PLAIN_SETUP, ...setup }, commits: [], faults: [], commands: [], ...steps };
}

/** @param keys one letter for each row. A capital is a row that fails until it is retried. */
function commit(at: number, keys: string): RecoveryScenario['commits'][number] {
  const fateOf = (key: string): Fate => (key === key.toLowerCase() ? 'ok' : 'flaky');
  return { at, rows: keys.split('').map((key) => ({ key: key.toLowerCase(), fate: fateOf(key) })) };
}

/** Minimized schedules that have failed before, or that few seeds reach. They stay the same when the drawing changes. */
export const found: readonly { readonly name: string; readonly scenario: RecoveryScenario }[] = [
  {
    name: 'a settled range across the start of a purged log enclosed the rows of the repair',
    scenario: scenario(
      279,
      { log: 'binlog', onGap: 'repair' },
      {
        commits: [commit(100, 'a'), commit(1_400, 'ccc'), commit(1_545, 'b'), commit(1_672, 'a')],
        faults: [{ at: 2_400, kind: 'purge log', down: 0, lag: 800 }],
        commands: [{ at: 202, kind: 'hold', key: 'c', lasts: 2_500 }],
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
    name: 'the log is lost halfway through the repetition of a key',
    scenario: scenario(
      3,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(100, 'aaaaaaaaa')],
        faults: [{ at: 3_500, kind: 'lose log', down: 0 }],
        commands: [{ at: 3_000, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a repair repeated an unrecorded event, and the purged log did not repeat the next one of its key',
    scenario: scenario(
      138,
      { log: 'binlog' },
      {
        commits: [commit(1_606, 'b'), commit(1_608, 'a'), commit(1_948, 'a')],
        faults: [{ at: 2_217, kind: 'purge log', down: 50, lag: 600 }],
        commands: [{ at: 217, kind: 'hold', key: 'b', lasts: 2_500 }],
      },
    ),
  },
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
  {
    name: 'a replay lacked an event that was parked just before a crash and a gap',
    scenario: scenario(
      290,
      { log: 'slot' },
      { commits: [commit(103, 'C')], faults: [{ at: 159, kind: 'move', down: 50 }] },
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
    name: 'the offset of an idle first start was taken for one that an operator had set',
    scenario: scenario(
      697,
      { log: 'slot' },
      { commits: [commit(215, 'C')], faults: [{ at: 2063, kind: 'restore offsets', down: 50, lag: 1900 }] },
    ),
  },
  {
    name: 'a repair that a second gap cut off left the first gap open for replays',
    scenario: scenario(
      873,
      { log: 'slot', slowest: 400 },
      {
        commits: [commit(720, 'bb'), commit(808, 'bab')],
        faults: [
          { at: 693, kind: 'move', down: 600 },
          { at: 1904, kind: 'move', down: 600 },
        ],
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
    name: 'the history is switched on over a backlog, and the log is lost',
    scenario: scenario(
      1,
      { log: 'slot', history: false, slowest: 400 },
      {
        commits: [commit(200, 'aaa'), commit(210, 'aaa')],
        faults: [{ at: 700, kind: 'lose log', down: 50 }],
        commands: [{ at: 100, kind: 'switch history' }],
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
    name: 'pruning follows an offset that was moved past a row',
    scenario: scenario(
      1,
      { log: 'slot' },
      {
        commits: [commit(200, 'a'), commit(1500, 'b')],
        commands: [
          { at: 100, kind: 'offset forward' },
          { at: 800, kind: 'prune' },
        ],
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
    name: 'a replay that another process had just finished emptied the projection and resumed at its end',
    scenario: scenario(
      2062,
      { log: 'slot', onReplayStart: true, slowest: 400 },
      {
        commits: [commit(538, 'ac'), commit(2453, 'b')],
        commands: [
          { at: 746, kind: 'replay', from: 'earliest', key: null, option: 'allowIncomplete', killAfter: 147 },
        ],
      },
    ),
  },
  {
    name: 'a replay took the rows that a restored store lacked for older than the history',
    scenario: scenario(
      3096,
      { log: 'binlog' },
      {
        commits: [commit(138, 'cb'), commit(1791, 'ba')],
        faults: [{ at: 2442, kind: 'restore store', down: 0, lag: 600 }],
        commands: [
          { at: 2794, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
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
      1232,
      { log: 'slot', slowest: 400 },
      {
        commits: [commit(0, 'a'), commit(14, 'c'), commit(17, 'cbc')],
        faults: [{ at: 174, kind: 'restore store', down: 0, lag: 174 }],
      },
    ),
  },
  {
    name: 'a second gap during a repair with a held key needed an operator',
    scenario: scenario(
      3258,
      { log: 'slot', onGap: 'repair' },
      {
        commits: [commit(100, 'c'), commit(1547, 'ab')],
        faults: [
          { at: 1609, kind: 'lose log', down: 100 },
          { at: 2100, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 9, kind: 'hold', key: 'a', lasts: 3500 }],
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
    name: 'a replay that may be incomplete meets a deleted row',
    scenario: scenario(
      1,
      { log: 'slot', deletesRows: true },
      {
        commits: [commit(100, 'a')],
        commands: [
          {
            at: 1500,
            kind: 'replay',
            from: 'earliest',
            key: null,
            option: 'allowIncomplete',
            killAfter: null,
          },
        ],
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
    name: 'the history lacked a settled event whose id an unsettled one had',
    scenario: scenario(
      6059,
      { log: 'slot', stateTables: true, onFailure: 'skip', failingCalls: 0.02 },
      {
        commits: [
          commit(515, 'a'),
          commit(1_008, 'ab'),
          commit(1_330, 'baa'),
          commit(1_337, 'cB'),
          commit(1_684, 'bBa'),
          commit(1_710, 'aab'),
          commit(2_666, 'ca'),
        ],
        faults: [
          { at: 471, kind: 'prepared failover', down: 50, lag: 471 },
          { at: 1_258, kind: 'reuse ids', down: 600 },
          { at: 1_988, kind: 'crash', down: 600 },
        ],
        commands: [
          {
            at: 2_749,
            kind: 'replay',
            from: 'earliest',
            key: null,
            option: 'allowIncomplete',
            killAfter: null,
          },
        ],
      },
    ),
  },
  {
    name: 'a start during a move took unread rows for rows from before the history',
    scenario: scenario(
      7880,
      { log: 'binlog' },
      {
        faults: [
          { at: 1_829, kind: 'prepared failover', down: 50, lag: 20 },
          { at: 1_885, kind: 'move', down: 0 },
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
    name: 'an abandoned plan hid that an earlier repair had finished',
    scenario: scenario(
      5510,
      { log: 'slot', onGap: 'repair', stateTables: true, oldRows: 2, failingCalls: 0.02 },
      {
        commits: [commit(2_759, 'caa'), commit(2_976, 'c')],
        faults: [
          { at: 2_038, kind: 'crash', down: 50 },
          { at: 2_959, kind: 'lose log', down: 0 },
          { at: 3_004, kind: 'crash', down: 0 },
          { at: 3_533, kind: 'lose log', down: 50 },
        ],
        commands: [{ at: 3_817, kind: 'prune' }],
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
    name: 'an unfinished repair after a lost offset was taken for an offset that had been moved',
    scenario: scenario(
      7419,
      { log: 'slot', onGap: 'repair', standby: true, stateTables: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [commit(24, 'cba'), commit(1_194, 'c')],
        faults: [
          { at: 543, kind: 'restore offsets', down: 543, lag: 20 },
          { at: 1_329, kind: 'lose log', down: 100 },
          { at: 1_615, kind: 'lose offsets', down: 0 },
        ],
        commands: [{ at: 995, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a replay without a history stopped at a row that had been corrected',
    scenario: scenario(
      2926,
      { log: 'binlog', history: false },
      {
        commits: [
          {
            at: 374,
            rows: [
              { key: 'c', fate: 'keyless' },
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'unreadable' },
            ],
          },
          commit(2639, 'b'),
        ],
        commands: [
          { at: 1446, kind: 'retry' },
          { at: 1787, kind: 'replay', from: 'earliest', key: null, option: 'none', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a replay stopped at a corrected row that a repair had delivered',
    scenario: scenario(
      4687,
      { log: 'binlog', oldRows: 2 },
      {
        commits: [
          {
            at: 3200,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'keyless' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          commit(3509, 'ab'),
        ],
        faults: [{ at: 2058, kind: 'reuse ids', down: 600 }],
        commands: [{ at: 3152, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a replay stopped at a corrected row from before the history',
    scenario: scenario(
      6378,
      { log: 'binlog' },
      {
        commits: [{ at: 2347, rows: [{ key: 'c', fate: 'unreadable' }] }],
        commands: [
          { at: 2123, kind: 'switch history' },
          { at: 2941, kind: 'switch history' },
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
    name: 'the log was lost while an offset that had been moved back was repeating a key',
    scenario: scenario(
      5001843,
      { log: 'binlog', sharedStore: true, slowest: 400 },
      {
        commits: [commit(821, 'abc'), commit(1191, 'aba'), commit(1630, 'cac'), commit(1703, 'aB')],
        faults: [{ at: 3565, kind: 'move', down: 0 }],
        commands: [
          { at: 806, kind: 'verify' },
          { at: 2863, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a repair bridged a span that had expired',
    scenario: scenario(
      5003806,
      { log: 'slot', stateTables: true, expires: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [commit(309, 'ca'), commit(2652, 'c'), commit(2939, 'ccc'), commit(3000, 'b')],
        faults: [
          { at: 895, kind: 'crash', down: 600 },
          { at: 1761, kind: 'restore store', down: 600, lag: 20 },
          { at: 3585, kind: 'failover', down: 0, lag: 600 },
        ],
        commands: [
          { at: 970, kind: 'offset back' },
          { at: 3333, kind: 'offset back' },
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
    name: 'a pipeline without a history forgot the cluster on which its neighbour had stayed',
    scenario: scenario(
      5002228,
      { log: 'slot', history: false, neighbour: true },
      {
        faults: [
          { at: 3308, kind: 'move', down: 0 },
          { at: 3586, kind: 'lose log', down: 100 },
        ],
        commands: [{ at: 3640, kind: 'prune' }],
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
      5009105,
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
    name: 'a replay without a history took a lost offset for a pipeline that had never run',
    scenario: scenario(
      1258,
      { log: 'slot', sharedStore: true, stateTables: true, slowest: 400 },
      {
        commits: [commit(2240, 'b'), commit(2536, 'a'), commit(2681, 'c')],
        faults: [
          { at: 3014, kind: 'purge log', lag: 600, down: 50 },
          { at: 3787, kind: 'lose offsets', down: 0 },
        ],
        commands: [
          { at: 2821, kind: 'switch history' },
          {
            at: 3505,
            kind: 'replay',
            from: 'earliest',
            key: null,
            option: 'allowIncomplete',
            killAfter: null,
          },
        ],
      },
    ),
  },
  {
    name: 'the mark of a restored offset took a span out of its generation',
    scenario: scenario(
      5413,
      { log: 'binlog', onGap: 'repair', standby: true, sharedStore: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          {
            at: 671,
            rows: [
              { key: 'a', fate: 'unreadable' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 1140, kind: 'lose log', down: 0 },
          { at: 3379, kind: 'move', down: 600 },
          { at: 3614, kind: 'restore offsets', down: 600, lag: 2000 },
        ],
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
    name: 'a plan that never ran hid that another had finished at the same gap',
    scenario: scenario(
      21049,
      { log: 'slot', onGap: 'repair', standby: true, slowest: 400 },
      {
        commits: [commit(2364, 'bAb'), commit(3789, 'a')],
        faults: [
          { at: 2950, kind: 'lose log', down: 0 },
          { at: 3253, kind: 'lose log', down: 0 },
          { at: 3507, kind: 'lose log', down: 50 },
        ],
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
    name: 'a skipped row was pruned under the id of a recorded one',
    scenario: scenario(
      8003792,
      { log: 'slot', expires: true },
      {
        commits: [commit(2374, 'b'), commit(2441, 'a')],
        faults: [{ at: 2408, kind: 'reuse ids', down: 0 }],
        commands: [
          { at: 2383, kind: 'offset forward' },
          { at: 3718, kind: 'prune' },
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
    name: 'a repair at the end of a doubtful gap hid the doubt from a replay',
    scenario: scenario(
      30004183,
      { log: 'slot', payloads: true, onFailure: 'skip', slowest: 400 },
      {
        commits: [
          commit(1302, 'c'),
          commit(1413, 'baB'),
          commit(2174, 'ba'),
          commit(2210, 'Cc'),
          commit(2219, 'bcB'),
        ],
        faults: [
          { at: 2160, kind: 'reuse ids', down: 0 },
          { at: 2613, kind: 'purge log', lag: 150, down: 50 },
        ],
        commands: [
          { at: 2296, kind: 'offset forward' },
          { at: 3503, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a skipped row was pruned under the id of a lost commit',
    scenario: scenario(
      30006604,
      { log: 'binlog', expires: true },
      {
        commits: [
          { at: 1226, rows: [{ key: 'b', fate: 'unreadable' }] },
          { at: 1616, rows: [{ key: 'a', fate: 'keyless' }] },
        ],
        faults: [{ at: 1230, kind: 'failover', down: 0, lag: 1230 }],
        commands: [
          { at: 1493, kind: 'offset back' },
          { at: 3797, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a replay lacked an event that was recorded again after it had expired',
    scenario: scenario(
      30009909,
      { log: 'binlog', sharedStore: true, expires: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [
          commit(120, 'b'),
          commit(161, 'cac'),
          commit(702, 'b'),
          commit(2586, 'b'),
          commit(3969, 'cb'),
        ],
        faults: [
          { at: 711, kind: 'restore offsets', down: 600, lag: 20 },
          { at: 1205, kind: 'prepared failover', down: 0, lag: 150 },
          { at: 1950, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [
          { at: 2322, kind: 'hold', key: 'b', lasts: 300 },
          { at: 3553, kind: 'offset back' },
        ],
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
];
