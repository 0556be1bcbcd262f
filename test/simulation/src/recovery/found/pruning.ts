import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

/** Pruning. */
export const pruning: readonly Found[] = [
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
    name: 'a neighbour had missed a failover before the outbox moved',
    scenario: scenario(
      40008187,
      { log: 'binlog', payloads: true, neighbour: true },
      {
        commits: [commit(135, 'b')],
        faults: [
          { at: 559, kind: 'failover', down: 50, lag: 559 },
          { at: 2007, kind: 'move', down: 50 },
        ],
        commands: [{ at: 3568, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a failover brings back a pruned row that the history has forgotten',
    scenario: scenario(
      42005015,
      { log: 'slot', payloads: true, expires: true },
      {
        commits: [commit(720, 'c')],
        faults: [{ at: 2842, kind: 'prepared failover', down: 0, lag: 2000 }],
        commands: [{ at: 1579, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a neighbour had missed a failover before the move, and the pruning pipeline had no history',
    scenario: scenario(
      60010604,
      { log: 'binlog', history: false, neighbour: true },
      {
        commits: [commit(1278, 'B')],
        faults: [
          { at: 2256, kind: 'failover', down: 50, lag: 2000 },
          { at: 3615, kind: 'move', down: 0 },
        ],
        commands: [{ at: 3933, kind: 'prune' }],
      },
    ),
  },
  {
    name: 'a failover brings back the announcement of a deletion, and a replay waits until it has lapsed',
    scenario: scenario(
      6510279,
      { log: 'binlog', sharedStore: true, expires: true },
      {
        commits: [commit(477, 'c')],
        faults: [{ at: 2601, kind: 'prepared failover', down: 0, lag: 150 }],
        commands: [
          { at: 464, kind: 'verify' },
          { at: 1791, kind: 'verify' },
          { at: 2376, kind: 'prune' },
        ],
      },
    ),
  },
  {
    name: 'a failover brings back rows that were pruned before the history began',
    scenario: recoveryScenarioOf(983012622),
  },
];
