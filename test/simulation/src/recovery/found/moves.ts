import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

export const moves: readonly Found[] = [
  {
    name: 'the offset was moved back over the repair of a failover that had lost commits',
    scenario: scenario(
      7,
      { log: 'binlog', offersServer: false },
      {
        commits: [
          commit(1629, 'ac'),
          { at: 1663, rows: [{ key: 'a', fate: 'unreadable' }] },
          commit(1820, 'ca'),
          commit(2638, 'ab'),
          commit(3423, 'a'),
        ],
        faults: [
          { at: 2336, kind: 'failover', down: 0, lag: 600 },
          { at: 2687, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 2083, kind: 'erase', key: 'c', deletion: 'granted', killAfter: null },
          { at: 2414, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a restore brought back a move that had just been claimed, and only one commit had followed',
    scenario: scenario(
      7301134,
      { log: 'binlog', standby: true, offersServer: false },
      {
        commits: [commit(1090, 'bc'), commit(2817, 'aa'), commit(3313, 'ab')],
        faults: [{ at: 5880, kind: 'restore offsets', down: 50, lag: 1526 }],
        commands: [
          { at: 3055, kind: 'erase', key: 'a', deletion: 100, killAfter: null },
          { at: 3982, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'a restore brought back the older of two moves',
    scenario: scenario(
      5001562,
      { log: 'binlog' },
      {
        commits: [commit(1417, 'b'), commit(2600, 'b')],
        faults: [{ at: 3593, kind: 'restore offsets', down: 50, lag: 2400 }],
        commands: [
          { at: 886, kind: 'offset forward' },
          { at: 1900, kind: 'offset forward' },
        ],
      },
    ),
  },
  {
    name: 'the offset is moved in an emptied offset store',
    scenario: scenario(
      1,
      { log: 'binlog' },
      {
        commits: [commit(100, 'a'), commit(1100, 'a')],
        faults: [{ at: 1150, kind: 'lose offsets', down: 0 }],
        commands: [{ at: 1000, kind: 'offset forward' }],
      },
    ),
  },
  {
    name: 'a restore brought back an older move while the owner of a newer one had only its first checkpoint',
    scenario: recoveryScenarioOf(900202762),
  },
  {
    name: 'a failover follows a move back, and its log omits an event that is over 1,000 events ahead',
    scenario: scenario(
      1,
      { log: 'binlog', checks: true, slowest: 0, onGap: 'repair' },
      {
        commits: [
          ...Array.from({ length: 17 }, (_, index) => commit(index * 10, 'bc'.repeat(45))),
          commit(2800, 'a'),
          commit(3000, 'a'),
        ],
        faults: [{ at: 4500, kind: 'omit commits', down: 700, lag: 1600 }],
        commands: [{ at: 4000, kind: 'offset back' }],
      },
    ),
  },
  {
    name: 'entries expired while their events were repeated, and the log was lost',
    scenario: recoveryScenarioOf(910005942),
  },
  {
    name: 'the offset goes back to expired events, and the log is lost after the first repeat',
    scenario: scenario(
      1,
      { log: 'binlog', expires: true, onGap: 'repair', slowest: 400 },
      {
        commits: [commit(100, 'aaaaaaaaa')],
        commands: [{ at: 6_000, kind: 'offset back' }],
        faults: [{ at: 6_320, kind: 'lose log', down: 50 }],
      },
    ),
  },
  {
    name: 'rows commit during the review of a repair, after a move that has skipped nothing',
    scenario: recoveryScenarioOf(985003314),
  },
  {
    name: 'the offset is moved to another cluster, and moved again after a failover that omits commits',
    scenario: recoveryScenarioOf(988005420),
  },
];
