import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** The planning and delivery of repairs. */
export const repairs: readonly Found[] = [
  {
    name: 'the offset of a repair was lost while verify ran',
    scenario: scenario(
      788012463,
      { onGap: 'repair', log: 'slot', slowest: 2, checks: false, offersServer: false },
      {
        commits: [commit(117, 'bcb')],
        faults: [
          { at: 168, kind: 'lose log', down: 100 },
          { at: 404, kind: 'crash', down: 0 },
          { at: 417, kind: 'lose offsets', down: 0 },
        ],
        commands: [{ at: 380, kind: 'verify' }],
      },
    ),
  },
  {
    name: 'a scanned row is gone when the missing ones are listed, and a new row has its id when they are planned',
    scenario: scenario(
      782015382,
      { log: 'binlog', stateTables: true, slowest: 2, checks: true, offersServer: false },
      {
        commits: [
          commit(1279, 'c'),
          commit(1287, 'b'),
          commit(1370, 'a'),
          { at: 1568, rows: [{ key: 'y', fate: 'ok' }], open: 6274 },
          commit(1744, 'b'),
          commit(1748, 'c'),
          {
            at: 1754,
            rows: [
              { key: 'b', fate: 'poison' },
              { key: 'c', fate: 'ok' },
            ],
          },
          {
            at: 1772,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 1593, kind: 'purge log', lag: 150, down: 50 },
          { at: 1738, kind: 'reuse ids', down: 0 },
        ],
        commands: [{ at: 43, kind: 'hold', key: 'a', lasts: 2500 }],
      },
    ),
  },
  {
    name: 'an operator moved the offset past a repair of rows that the log omits',
    scenario: scenario(
      761003549,
      { onGap: 'repair', log: 'binlog', failingCalls: 0.02, slowest: 2, checks: true, offersServer: false },
      {
        commits: [
          { at: 1209, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          commit(1217, 'c'),
          commit(1224, 'a'),
          { at: 1236, rows: [{ key: 'y', fate: 'ok' }], open: 2364 },
          {
            at: 1245,
            rows: [
              { key: 'b', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(1266, 'bbb'),
          commit(1283, 'a'),
          commit(1347, 'a'),
          { at: 1353, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          {
            at: 2589,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'poison' },
            ],
          },
        ],
        faults: [
          { at: 1209, kind: 'lose log', down: 0 },
          { at: 1536, down: 600, kind: 'omit commits', lag: 600 },
        ],
        commands: [
          { at: 1269, kind: 'prune' },
          { at: 1671, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'an event that was pending when the history was turned off came again without a warning',
    scenario: scenario(
      756005306,
      { log: 'binlog', stateTables: true, slowest: 400, checks: false, offersServer: true },
      {
        commits: [commit(0, 'aca'), commit(0, 'b'), commit(1562, 'ab'), commit(3072, 'b')],
        faults: [
          { at: 245, kind: 'prepared failover', down: 245, lag: 245 },
          { at: 3325, kind: 'purge log', lag: 150, down: 50 },
        ],
        commands: [
          { at: 465, kind: 'switch history' },
          { at: 1710, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'a repaired row with the id of an undeliverable one got no entry',
    scenario: scenario(
      745012446,
      { log: 'slot', payloads: true, slowest: 2, checks: true },
      {
        commits: [
          {
            at: 0,
            rows: [
              { key: 'c', fate: 'ok' },
              { key: 'c', fate: 'unreadable' },
            ],
          },
          commit(1748, 'c'),
          commit(1749, 'b'),
          commit(2120, 'b'),
          commit(2188, 'a'),
          commit(2251, 'bbc'),
          { at: 2385, rows: [{ key: 'y', fate: 'ok' }], open: 4158 },
          { at: 3860, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          { at: 3860, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
        ],
        faults: [
          { at: 460, kind: 'reuse ids', down: 460 },
          { at: 2410, kind: 'purge log', lag: 600, down: 50 },
          { at: 3860, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 410, kind: 'hold', key: 'b', lasts: 2500 }],
      },
    ),
  },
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
    name: 'the offset of an idle first start was taken for one that an operator had set',
    scenario: scenario(
      697,
      { log: 'slot' },
      { commits: [commit(215, 'C')], faults: [{ at: 2063, kind: 'restore offsets', down: 50, lag: 1900 }] },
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
    name: 'an offset was moved back into the part of the log that was delivered without a history',
    scenario: scenario(
      40005236,
      { log: 'binlog' },
      {
        commits: [commit(1161, 'bBa')],
        commands: [
          { at: 513, kind: 'switch history' },
          { at: 2706, kind: 'switch history' },
          { at: 3366, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a repair repeated the older events of a key, and not the newest, which an earlier repair had delivered',
    scenario: scenario(
      40016261,
      {
        log: 'binlog',
        onGap: 'repair',
        sharedStore: true,
        stateTables: true,
        oldRows: 2,
        onFailure: 'skip',
        slowest: 40,
      },
      {
        commits: [
          {
            at: 1566,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'ok' },
            ],
          },
          commit(2429, 'ac'),
          commit(2433, 'a'),
        ],
        faults: [
          { at: 2149, kind: 'lose log', down: 600 },
          { at: 2481, kind: 'lose log', down: 0 },
          { at: 3066, kind: 'restore offsets', down: 50, lag: 600 },
        ],
      },
    ),
  },
  {
    name: 'a repaired row has the key and id of a dead letter of an earlier repair',
    scenario: scenario(
      41011393,
      { log: 'slot' },
      {
        commits: [
          commit(509, 'BBc'),
          commit(1326, 'bbC'),
          commit(2018, 'bba'),
          {
            at: 3992,
            rows: [
              { key: 'a', fate: 'poison' },
              { key: 'b', fate: 'flaky' },
              { key: 'a', fate: 'ok' },
            ],
          },
        ],
        faults: [
          { at: 1901, kind: 'prepared failover', down: 50, lag: 600 },
          { at: 3983, kind: 'failover', down: 0, lag: 2000 },
        ],
        commands: [{ at: 1337, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'the offset goes back into a skipped part, and a repair delivers the rest of it',
    scenario: scenario(
      42003928,
      { log: 'binlog', sharedStore: true },
      {
        commits: [commit(331, 'bab'), commit(3870, 'b')],
        commands: [
          { at: 208, kind: 'offset forward' },
          { at: 580, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a repaired row fails while the log has not reached the dead letters of its key',
    scenario: scenario(
      44002032,
      { log: 'binlog', history: false, overflows: true },
      {
        commits: [
          commit(738, 'A'),
          {
            at: 1862,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'poison' },
            ],
          },
          commit(2079, 'a'),
        ],
        faults: [{ at: 2251, kind: 'purge log', lag: 600, down: 50 }],
        commands: [
          { at: 251, kind: 'hold', key: 'a', lasts: 2500 },
          { at: 679, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'the offset is moved from a blocked repair to an earlier position of the log',
    scenario: scenario(
      48010992,
      { log: 'binlog', sharedStore: true, stateTables: true, failingCalls: 0.02 },
      {
        commits: [
          { at: 336, rows: [{ key: 'a', fate: 'keyless' }] },
          commit(512, 'b'),
          commit(2180, 'b'),
          commit(2183, 'b'),
        ],
        faults: [{ at: 655, kind: 'failover', down: 0, lag: 150 }],
        commands: [
          { at: 184, kind: 'hold', key: 'b', lasts: 2500 },
          { at: 2160, kind: 'offset back' },
          { at: 3826, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a skipped row is repaired behind a keyless row of its key',
    scenario: scenario(
      49010880,
      { log: 'slot' },
      {
        commits: [commit(2453, 'B'), { at: 2874, rows: [{ key: 'b', fate: 'keyless' }] }],
        faults: [{ at: 3809, kind: 'lose log', down: 0 }],
        commands: [{ at: 2448, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'the log is lost after the offset was moved past a waiting event',
    scenario: scenario(
      51002632,
      { log: 'slot', sharedStore: true, slowest: 400 },
      {
        commits: [commit(447, 'bb'), commit(753, 'cbc')],
        faults: [{ at: 3464, kind: 'lose log', down: 50 }],
        commands: [
          { at: 449, kind: 'hold', key: 'b', lasts: 300 },
          { at: 1159, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'the first start after a time without a history fails behind its span',
    scenario: scenario(
      53007301,
      { log: 'binlog', stateTables: true, failingCalls: 0.02 },
      {
        commits: [
          {
            at: 1848,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'b', fate: 'keyless' },
              { key: 'b', fate: 'unreadable' },
            ],
          },
          { at: 3883, rows: [{ key: 'c', fate: 'keyless' }] },
        ],
        faults: [{ at: 1845, kind: 'purge log', lag: 150, down: 50 }],
        commands: [
          { at: 217, kind: 'hold', key: 'a', lasts: 300 },
          { at: 854, kind: 'switch history' },
          { at: 2406, kind: 'switch history' },
        ],
      },
    ),
  },
  {
    name: 'a repair did not ask before a skipped event whose entry had expired',
    scenario: scenario(
      1001703,
      { log: 'slot', stateTables: true, expires: true, failingCalls: 0.02, slowest: 400 },
      {
        commits: [commit(302, 'ca'), commit(2648, 'c'), commit(2934, 'ccc'), commit(2979, 'b')],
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
    name: "a plan rewrote a gap's note after another process had begun the earlier plan",
    scenario: scenario(
      2005163,
      { log: 'slot', onGap: 'repair', standby: true, failingCalls: 0.02 },
      {
        commits: [commit(1, 'c'), commit(426, 'c')],
        faults: [
          { at: 142, kind: 'lose log', down: 141 },
          { at: 829, kind: 'lose log', down: 0 },
          { at: 1112, kind: 'lose log', down: 100 },
          { at: 1425, kind: 'lose offsets', down: 0 },
        ],
      },
    ),
  },
  {
    name: 'the offset and the log were lost while a move back was repeating events',
    scenario: scenario(
      62009326,
      { log: 'binlog', slowest: 400 },
      {
        commits: [commit(1045, 'cbc'), commit(3421, 'aa')],
        faults: [
          { at: 3953, kind: 'lose log', down: 0 },
          { at: 4061, kind: 'lose offsets', down: 0 },
        ],
        commands: [{ at: 3709, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a second repair left out what the first had still to repeat after a move back',
    scenario: scenario(
      672_009_279,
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
        commits: [
          commit(329, 'aaa'),
          commit(496, 'c'),
          { ...commit(651, 'w'), isOld: true },
          commit(911, 'w'),
          commit(2_412, 'bab'),
          commit(3_152, 'cac'),
        ],
        faults: [
          { at: 834, kind: 'crash', down: 600 },
          { at: 2_400, kind: 'lose log', down: 0 },
          { at: 3_156, kind: 'failover', down: 0, lag: 150 },
        ],
        commands: [{ at: 2_254, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'a second repair repeats no event that the first has settled behind a held key',
    scenario: scenario(
      673_013_732,
      { log: 'binlog', onGap: 'repair', standby: true, sharedStore: true, stateTables: true, oldRows: 2 },
      {
        commits: [commit(314, 'ca'), commit(804, 'c'), commit(939, 'bcb'), commit(1_808, 'cc')],
        faults: [
          { at: 941, kind: 'lose log', down: 0 },
          { at: 1_084, kind: 'lose offsets', down: 0 },
          { at: 2_606, kind: 'lose log', down: 0 },
        ],
        commands: [{ at: 1_227, kind: 'hold', key: 'b', lasts: 2_500 }],
      },
    ),
  },
  {
    name: 'an event came from the log after the newer rows of a repair',
    scenario: { ...recoveryScenarioOf(3109704), seed: 2 },
  },
  {
    name: 'a new log had the insert of a planned row that was corrected meanwhile',
    scenario: recoveryScenarioOf(915005999),
  },
  {
    name: 'a failover lost the note of a repair, and the next repair left its gap open',
    scenario: recoveryScenarioOf(919012307),
  },
  {
    name: 'a start in an expired stretch after a repair took it for a time without a history',
    scenario: recoveryScenarioOf(930006191),
  },
  {
    name: 'a repair repeated its first rows after a crash, and the next one left out the later rows',
    scenario: recoveryScenarioOf(970007864),
  },
];
