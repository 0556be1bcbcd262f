import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** Replays, and what they report as complete. */
export const replays: readonly Found[] = [
  {
    name: 'a repair parked a row, its entry expired, and a failover lost it',
    scenario: scenario(
      789012647,
      { onGap: 'repair', log: 'slot', expires: true, slowest: 2, checks: true, offersServer: true },
      {
        commits: [
          { at: 1879, rows: [{ key: 'y', fate: 'ok' }], open: 5719 },
          {
            at: 2149,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'flaky' },
            ],
          },
        ],
        faults: [
          { at: 1979, down: 200, kind: 'omit commits', lag: 600 },
          { at: 3997, kind: 'prepared failover', down: 50, lag: 2000 },
        ],
        commands: [{ at: 1150, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a history took itself for the origin, because the record of offsets set was lost',
    scenario: scenario(
      788022809,
      {
        onGap: 'repair',
        standby: true,
        log: 'slot',
        history: false,
        slowest: 2,
        checks: false,
        offersServer: false,
      },
      {
        commits: [commit(413, 'a')],
        faults: [
          { at: 1037, kind: 'failover', down: 600, lag: 150 },
          { at: 1037, kind: 'lose log', down: 600 },
          { at: 1244, kind: 'lose offsets', down: 0 },
        ],
        commands: [{ at: 899, kind: 'switch history' }],
      },
    ),
  },
  {
    name: 'a skipped event whose row was reformatted fails in a replay from the table',
    scenario: scenario(
      770002013,
      { log: 'binlog', expires: true, slowest: 2, checks: false, offersServer: true },
      {
        commits: [
          { at: 285, rows: [{ key: 'b', fate: 'poison' }] },
          {
            at: 2979,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
        ],
        faults: [],
        commands: [{ at: 1577, kind: 'reformat' }],
      },
    ),
  },
  {
    name: 'a failover lost a row without a key that a repair had read',
    scenario: scenario(
      768008714,
      { log: 'binlog', slowest: 2, checks: true, offersServer: true },
      {
        commits: [
          { at: 781, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          { at: 1092, rows: [{ key: 'c', fate: 'keyless' }] },
        ],
        faults: [
          { at: 827, down: 600, kind: 'shift positions', commits: -3 },
          { at: 3046, kind: 'failover', down: 0, lag: 2000 },
        ],
        commands: [],
      },
    ),
  },
  {
    name: 'a replay from the table doubted an earlier repair whose rows it had',
    scenario: scenario(
      767008648,
      { log: 'binlog', sharedStore: true, expires: true, slowest: 2, checks: true, offersServer: true },
      {
        commits: [
          commit(1961, 'c'),
          {
            at: 2033,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'flaky' },
            ],
          },
        ],
        faults: [
          { at: 2053, kind: 'purge log', lag: 60, down: 0 },
          { at: 2676, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [{ at: 593, kind: 'hold', key: 'c', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'without a history, a resumed replay waited for an end that a failover had lost',
    scenario: scenario(
      757004979,
      { log: 'binlog', history: false, slowest: 2, checks: false, offersServer: false },
      {
        commits: [
          { at: 2365, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          { at: 2379, rows: [{ key: 'y', fate: 'ok' }], open: 5449 },
        ],
        faults: [{ at: 2404, kind: 'failover', down: 50, lag: 150 }],
        commands: [{ at: 2381, kind: 'replay', from: 'earliest', key: 'a', option: 'none', killAfter: 104 }],
      },
    ),
  },
  {
    name: 'the span of a repair expired before the older span in which it lay',
    scenario: scenario(
      747016636,
      {
        onGap: 'repair',
        log: 'slot',
        sharedStore: true,
        stateTables: true,
        expires: true,
        slowest: 40,
        checks: false,
      },
      {
        commits: [commit(1754, 'a'), commit(2206, 'ca'), commit(3969, 'aba'), commit(4356, 'w')],
        faults: [
          { at: 2404, kind: 'purge log', lag: 600, down: 0 },
          { at: 3998, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 404, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'an expired span inside a newer one hid the entries between it and the next gap',
    scenario: scenario(
      747016636,
      { log: 'slot', expires: true, slowest: 2, checks: false },
      {
        commits: [commit(1754, 'a'), commit(2206, 'ca'), commit(3969, 'aba')],
        faults: [
          { at: 2404, kind: 'purge log', lag: 600, down: 0 },
          { at: 3998, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 404, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'a replay began between a repair and the commit of one of its rows, which the log omits',
    scenario: scenario(
      745002867,
      { log: 'slot', slowest: 2, checks: true },
      {
        commits: [
          commit(703, 'b'),
          { ...commit(937, 'y'), open: 6598 },
          commit(944, 'c'),
          commit(2586, 'b'),
          commit(2714, 'cbb'),
        ],
        faults: [
          { at: 1037, down: 200, kind: 'omit commits', lag: 600 },
          { at: 1110, kind: 'restore store', down: 0, lag: 600 },
        ],
        commands: [
          { at: 2806, kind: 'replay', from: 'middle', key: 'c', option: 'allowIncomplete', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a replay took a recorded event from a gap too, into which a new server had shifted it',
    scenario: scenario(
      742005406,
      { log: 'binlog', sharedStore: true, stateTables: true, payloads: true, slowest: 2, checks: true },
      {
        commits: [commit(1130, 'bbc'), commit(1984, 'b'), commit(2439, 'b'), commit(3011, 'c')],
        faults: [{ at: 3523, down: 0, kind: 'shift positions', commits: -20 }],
        commands: [
          { at: 55, kind: 'offset forward' },
          { at: 3623, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'reformatted rows are accepted, and a repair does not repeat them',
    scenario: scenario(
      1,
      { log: 'slot', onGap: 'repair' },
      {
        commits: [commit(100, 'aba'), commit(2450, 'b')],
        faults: [{ at: 2500, kind: 'lose log', down: 100 }],
        commands: [{ at: 1500, kind: 'reformat' }],
      },
    ),
  },
  {
    name: 'a row that has taken an id is not accepted as reformatted',
    scenario: scenario(
      1,
      { log: 'slot', samePayloads: true },
      {
        commits: [commit(100, 'aa'), commit(1200, 'aa')],
        faults: [{ at: 1000, kind: 'reuse ids', down: 0 }],
        commands: [
          { at: 2500, kind: 'reformat' },
          { at: 3500, kind: 'replay', from: 'earliest', key: null, option: 'none', killAfter: null },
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
    name: 'a failover brought back a hold, for which a replay waited',
    scenario: scenario(
      40010562,
      { log: 'slot', sharedStore: true, stateTables: true },
      {
        commits: [commit(2182, 'a')],
        faults: [{ at: 2148, kind: 'failover', down: 600, lag: 600 }],
        commands: [
          { at: 1305, kind: 'hold', key: 'a', lasts: 300 },
          {
            at: 2809,
            kind: 'replay',
            from: 'earliest',
            key: 'a',
            option: 'allowIncomplete',
            killAfter: null,
          },
          {
            at: 3877,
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
    name: 'a new row had the id of an expired event, and a key replay from the table passed for complete',
    scenario: scenario(
      40013967,
      { log: 'slot', expires: true },
      {
        commits: [
          {
            at: 865,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'a', fate: 'ok' },
              { key: 'a', fate: 'poison' },
            ],
          },
          commit(3333, 'bca'),
        ],
        faults: [{ at: 1449, kind: 'reuse ids', down: 600 }],
        commands: [
          { at: 3318, kind: 'replay', from: 'earliest', key: 'c', option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'new rows had the ids of expired events, and a replay from the table passed for complete',
    scenario: scenario(
      40004899,
      { log: 'binlog', expires: true, slowest: 400 },
      {
        commits: [
          {
            at: 0,
            rows: [
              { key: 'b', fate: 'keyless' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(2056, 'A'),
          commit(2401, 'cBc'),
        ],
        faults: [{ at: 292, kind: 'reuse ids', down: 292 }],
        commands: [
          { at: 3151, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'two events with one id had both expired, and a replay from the table passed for complete',
    scenario: scenario(
      4,
      { log: 'binlog', expires: true },
      {
        commits: [commit(100, 'a'), commit(300, 'b'), commit(3_000, 'c')],
        faults: [{ at: 200, kind: 'reuse ids', down: 0 }],
        commands: [
          { at: 6_000, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a repair records an undeliverable row that the history has from the log',
    scenario: scenario(
      41012412,
      { log: 'slot', slowest: 400 },
      {
        commits: [
          {
            at: 2558,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'b', fate: 'keyless' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          { at: 3843, rows: [{ key: 'c', fate: 'unreadable' }] },
          {
            at: 3844,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'a', fate: 'unreadable' },
            ],
          },
        ],
        faults: [{ at: 3903, kind: 'lose log', down: 0 }],
        commands: [{ at: 3319, kind: 'retry' }],
      },
    ),
  },
  {
    name: 'a confirmed repair records a dead letter that the offset was moved past',
    scenario: scenario(
      41008964,
      { log: 'binlog' },
      {
        commits: [
          commit(850, 'A'),
          {
            at: 1922,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'ok' },
              { key: 'b', fate: 'poison' },
            ],
          },
          commit(3137, 'cA'),
        ],
        faults: [{ at: 2533, kind: 'restore offsets', down: 600, lag: 150 }],
        commands: [
          { at: 2193, kind: 'offset back' },
          { at: 3276, kind: 'repair', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a repair delivers a waiting event whose entry has expired, and the next one of its key has not',
    scenario: scenario(
      43003701,
      { log: 'binlog', stateTables: true, expires: true, oldRows: 2 },
      {
        commits: [commit(1316, 'Ab'), commit(1696, 'c'), commit(2300, 'b'), commit(2433, 'c')],
        faults: [{ at: 3404, kind: 'lose log', down: 600 }],
        commands: [
          { at: 474, kind: 'hold', key: 'b', lasts: 2500 },
          { at: 3627, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: 152 },
        ],
      },
    ),
  },
  {
    name: 'a failover loses rows that a repair has read',
    scenario: scenario(
      45002297,
      { log: 'slot', standby: true, payloads: true, slowest: 400 },
      {
        commits: [commit(2102, 'cb'), commit(2403, 'cc'), commit(3698, 'a')],
        faults: [
          { at: 2169, kind: 'move', down: 600 },
          { at: 2967, kind: 'prepared failover', down: 0, lag: 600 },
        ],
        commands: [{ at: 3118, kind: 'replay', from: 'middle', key: null, option: 'none', killAfter: 72 }],
      },
    ),
  },
  {
    name: 'the pipeline moves before the commits that a failover lost are repaired',
    scenario: scenario(
      45004255,
      { log: 'slot', failingCalls: 0.02 },
      {
        commits: [commit(0, 'B'), { at: 297, rows: [{ key: 'a', fate: 'unreadable' }] }],
        faults: [
          { at: 356, kind: 'failover', down: 0, lag: 356 },
          { at: 918, kind: 'move', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'the offset is moved back among the rows that a repair delivered after a move',
    scenario: scenario(
      47004717,
      { log: 'binlog', failingCalls: 0.02 },
      {
        commits: [
          {
            at: 1244,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'a', fate: 'keyless' },
            ],
          },
          { at: 1249, rows: [{ key: 'a', fate: 'keyless' }] },
        ],
        faults: [{ at: 1026, kind: 'move', down: 50 }],
        commands: [{ at: 2279, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'the offset is moved back among skipped rows that a repair has delivered',
    scenario: scenario(
      47005852,
      { log: 'binlog', sharedStore: true },
      {
        commits: [commit(1226, 'b'), commit(2505, 'abb')],
        faults: [{ at: 2503, kind: 'failover', down: 0, lag: 2000 }],
        commands: [
          { at: 2538, kind: 'offset forward' },
          { at: 2991, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a killed replay commits after its successor has loaded the offset',
    scenario: scenario(
      49002190,
      { log: 'slot', sharedStore: true, payloads: true },
      {
        commits: [
          {
            at: 828,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'poison' },
            ],
          },
          {
            at: 2072,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'keyless' },
              { key: 'b', fate: 'ok' },
            ],
          },
          commit(2077, 'aca'),
          {
            at: 2425,
            rows: [
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'keyless' },
            ],
          },
        ],
        commands: [
          { at: 1407, kind: 'offset forward' },
          { at: 2796, kind: 'hold', key: 'b', lasts: 300 },
          { at: 3343, kind: 'replay', from: 'earliest', key: null, option: 'fromTable', killAfter: 134 },
        ],
      },
    ),
  },
  {
    name: 'a failover loses the end of a replay that has just begun',
    scenario: scenario(
      51005635,
      { log: 'slot' },
      {
        commits: [commit(3472, 'c'), commit(3912, 'c')],
        faults: [{ at: 3980, kind: 'prepared failover', down: 600, lag: 2000 }],
        commands: [
          { at: 3962, kind: 'replay', from: 'earliest', key: null, option: 'none', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'the log is released while a replay that allows omissions is interrupted',
    scenario: scenario(
      52011856,
      { log: 'slot', stateTables: true, deletesRows: true, onReplayStart: true, slowest: 400 },
      {
        commits: [commit(365, 'cca'), commit(488, 'c')],
        commands: [
          { at: 776, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 951, kind: 'replay', from: 'earliest', key: null, option: 'allowIncomplete', killAfter: 54 },
        ],
      },
    ),
  },
  {
    name: 'expiry deleted the span that the owner extended, which came back without its entries',
    scenario: scenario(
      57005035,
      { log: 'binlog', expires: true, failingCalls: 0.02 },
      {
        commits: [commit(1278, 'ca'), commit(1549, 'a'), commit(2747, 'bb')],
        faults: [{ at: 1572, kind: 'purge log', lag: 150, down: 0 }],
        commands: [
          { at: 22, kind: 'hold', key: 'c', lasts: 2500 },
          { at: 182, kind: 'offset back' },
          { at: 2525, kind: 'hold', key: 'a', lasts: 2500 },
          {
            at: 3113,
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
    name: 'a repair at the end of a time without a history hid that time from a replay',
    scenario: scenario(
      59007408,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(0, 'bab'), commit(2350, 'c')],
        faults: [{ at: 3519, kind: 'lose log', down: 0 }],
        commands: [
          { at: 1378, kind: 'switch history' },
          { at: 2841, kind: 'switch history' },
          { at: 3215, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a replay took a repair for the events that a move back had recorded in its gap',
    scenario: scenario(
      59028069,
      { log: 'binlog', failingCalls: 0.02 },
      {
        commits: [commit(540, 'bC'), commit(3705, 'aB'), commit(3839, 'B')],
        faults: [
          { at: 544, kind: 'failover', down: 0, lag: 150 },
          { at: 3855, kind: 'reuse ids', down: 0 },
        ],
        commands: [{ at: 1891, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a restore took the note of a repair that was beginning, and the next one replaced it',
    scenario: scenario(
      61006437,
      { log: 'binlog', onGap: 'repair', standby: true },
      {
        commits: [commit(571, 'c')],
        faults: [
          { at: 1180, kind: 'lose log', down: 600 },
          { at: 1397, kind: 'restore store', down: 0, lag: 150 },
          { at: 1415, kind: 'lose offsets', down: 0 },
        ],
        commands: [{ at: 927, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a restore took the note of deleted rows, and the owner did not write it again',
    scenario: scenario(
      69000887,
      { log: 'binlog', payloads: true, expires: true, oldRows: 2, onFailure: 'skip' },
      {
        commits: [
          {
            at: 355,
            rows: [
              { key: 'b', fate: 'poison' },
              { key: 'b', fate: 'ok' },
              { key: 'a', fate: 'ok' },
            ],
          },
        ],
        faults: [{ at: 2514, kind: 'restore store', down: 0, lag: 150 }],
        commands: [
          { at: 1101, kind: 'prune' },
          { at: 3113, kind: 'replay', from: 'earliest', key: 'b', option: 'fromTable', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a repair was finished without a history, and its rows were then taken for older ones',
    scenario: scenario(
      75009744,
      { log: 'binlog', sharedStore: true, stateTables: true, slowest: 400, checks: true },
      {
        commits: [
          {
            at: 372,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'unreadable' },
              { key: 'c', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 387, kind: 'lose log', down: 50 },
          { at: 2945, kind: 'prepared failover', down: 50, lag: 2000 },
        ],
        commands: [
          { at: 1510, kind: 'switch history' },
          { at: 3447, kind: 'offset forward' },
          { at: 3872, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'a gap that a restore made look unrecorded refused a replay, although a repair had delivered its rows',
    scenario: scenario(
      76000085,
      { log: 'binlog' },
      {
        commits: [commit(330, 'b'), commit(1041, 'cBc'), commit(2454, 'A'), commit(3169, 'bcc')],
        faults: [
          { at: 1251, kind: 'lose log', down: 100 },
          { at: 2885, kind: 'move', down: 600 },
          { at: 3609, kind: 'restore store', down: 0, lag: 600 },
        ],
        commands: [{ at: 180, kind: 'verify' }],
      },
    ),
  },
  {
    name: "a replay took expired events from a new server's log, which omitted one, and reported that it was complete",
    scenario: scenario(
      1798616362,
      { log: 'binlog', stateTables: true, expires: true, oldRows: 2, slowest: 40, checks: true },
      {
        commits: [
          commit(381, 'b'),
          commit(1010, 'b'),
          commit(1784, 'c'),
          commit(1852, 'b'),
          commit(1860, 'c'),
          commit(1933, 'c'),
          commit(2343, 'c'),
          commit(3963, 'b'),
        ],
        faults: [
          { at: 2384, kind: 'omit commits', down: 0, lag: 600 },
          { at: 3991, kind: 'lose offsets', down: 0 },
        ],
        commands: [
          {
            at: 3608,
            kind: 'replay',
            from: 'earliest',
            key: 'a',
            option: 'allowIncomplete',
            killAfter: null,
          },
        ],
      },
    ),
  },
  {
    name: 'the same with one event',
    scenario: scenario(
      1798616362,
      { log: 'binlog', expires: true, checks: true },
      {
        commits: [commit(2343, 'c'), commit(3963, 'b')],
        faults: [{ at: 2384, kind: 'omit commits', down: 0, lag: 600 }],
      },
    ),
  },
  {
    name: 'a replay ended on a row that was read without a key, corrected, and then delivered by a repair',
    scenario: {
      seed: 759725421,
      setup: {
        onGap: 'repair',
        standby: true,
        log: 'binlog',
        sharedStore: false,
        stateTables: true,
        history: true,
        payloads: false,
        expires: false,
        deletesRows: false,
        samePayloads: false,
        oldRows: 2,
        onFailure: 'park',
        onReplayStart: false,
        neighbour: false,
        failingCalls: 0.02,
        slowest: 40,
        overflows: false,
        checks: false,
        orderedBy: 'id',
      },
      commits: [
        {
          at: 735,
          rows: [
            { key: 'c', fate: 'keyless' },
            { key: 'c', fate: 'ok' },
          ],
        },
        {
          at: 2853,
          rows: [
            { key: 'c', fate: 'unreadable' },
            { key: 'b', fate: 'ok' },
          ],
        },
        { at: 2870, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
        {
          at: 2886,
          rows: [
            { key: 'b', fate: 'ok' },
            { key: 'c', fate: 'ok' },
          ],
        },
        { at: 3189, rows: [{ key: 'w', fate: 'ok' }] },
        {
          at: 3340,
          rows: [
            { key: 'b', fate: 'ok' },
            { key: 'a', fate: 'keyless' },
            { key: 'a', fate: 'unreadable' },
          ],
        },
      ],
      faults: [
        { at: 1125, kind: 'restore store', down: 600, lag: 600 },
        { at: 2786, kind: 'prepared failover', down: 50, lag: 600 },
        { at: 2870, kind: 'lose log', down: 0 },
        { at: 3359, kind: 'lose log', down: 0 },
      ],
      commands: [{ at: 2098, kind: 'prune' }],
    },
  },
  {
    name: 'a replay from a position of the database before a move delivered nothing, and was complete',
    scenario: scenario(
      6500135,
      { log: 'binlog' },
      {
        commits: [commit(3079, 'bc'), commit(3241, 'c')],
        faults: [{ at: 3620, kind: 'move', down: 0 }],
        commands: [
          { at: 3546, kind: 'verify' },
          { at: 3571, kind: 'replay', from: 'middle', key: null, option: 'none', killAfter: null },
        ],
      },
    ),
  },
  {
    name: 'a replay without a history was complete, although the log was purged while it began',
    scenario: scenario(
      6510504,
      { log: 'binlog' },
      {
        commits: [commit(3304, 'a')],
        faults: [{ at: 3431, kind: 'purge log', lag: 60, down: 0 }],
        commands: [
          { at: 1563, kind: 'switch history' },
          { at: 1944, kind: 'prune' },
          { at: 1968, kind: 'hold', key: 'c', lasts: 2500 },
          {
            at: 3422,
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
    name: 'a replay from an expired position took the shifted log of a new server for complete',
    scenario: scenario(
      673_008_551,
      { log: 'binlog', expires: true, checks: true },
      {
        commits: [commit(36, 'c')],
        faults: [{ at: 1_409, kind: 'shift positions', down: 0, commits: -1 }],
        commands: [{ at: 2_655, kind: 'replay', from: 'middle', key: null, option: 'none', killAfter: null }],
      },
    ),
  },
  {
    name: 'the log of a new server had an expired event in the part that a replay took from the history',
    scenario: scenario(
      403_885_091,
      { log: 'binlog', sharedStore: true, expires: true, checks: true, offersServer: false, orderedBy: 'id' },
      {
        commits: [
          commit(316, 'a'),
          {
            at: 2_721,
            rows: [...commit(0, 'c').rows, { key: 'a', fate: 'keyless' }, { key: 'c', fate: 'keyless' }],
          },
        ],
        faults: [{ at: 3_165, kind: 'shift positions', down: 0, commits: 1 }],
      },
    ),
  },
  {
    name: 'a replay has a poison event that the offset was moved past, and whose row is gone',
    scenario: scenario(
      8_317_481,
      { log: 'binlog', expires: true, oldRows: 2, offersServer: false, orderedBy: 'id' },
      {
        commits: [{ at: 3_783, rows: [{ key: 'c', fate: 'poison' }] }],
        faults: [{ at: 5_500, kind: 'reuse ids', down: 0 }],
        commands: [{ at: 3_781, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a restore of the SQL store ended the entries that a rebuild was reading',
    scenario: recoveryScenarioOf(900301694),
  },
  {
    name: 'a replay was planned on one server, and read the shifted log of another',
    scenario: recoveryScenarioOf(900402323),
  },
  {
    name: 'a replay read a skipped part of the log ahead of its repair',
    scenario: recoveryScenarioOf(900902135),
  },
  {
    name: 'rows are deleted between the planning and the reading of a replay that may be incomplete',
    scenario: scenario(
      1,
      { log: 'slot' },
      {
        commits: [commit(100, 'abc')],
        commands: [
          {
            at: 1_000,
            kind: 'replay',
            from: 'earliest',
            key: null,
            option: 'allowIncomplete',
            killAfter: null,
          },
        ],
        faults: [{ at: 1_070, kind: 'reuse ids', down: 0 }],
      },
    ),
  },
  {
    name: 'a lost offset came back between two reads, and the pipeline seemed never to have run',
    scenario: recoveryScenarioOf(953008422),
  },
  {
    name: "a replay begins after a move that has given up a new server's omitted rows",
    scenario: recoveryScenarioOf(953005201),
  },
  {
    name: 'a failover takes a skip back while a replay runs',
    scenario: recoveryScenarioOf(953016181),
  },
  {
    name: 'in an idle log, a replay from the table took the rows of the last gap for the oldest',
    scenario: recoveryScenarioOf(961003233),
  },
  {
    name: 'after a move, a replay waited in the new log for a position of the old one',
    scenario: recoveryScenarioOf(972022647),
  },
  {
    name: 'a rebuild took the unrecorded first rows of a repair for the oldest',
    scenario: recoveryScenarioOf(973006408),
  },
  {
    name: 'the log was lost after a move back to before a gap, and the late repair was not noted',
    scenario: recoveryScenarioOf(978003333),
  },
];
