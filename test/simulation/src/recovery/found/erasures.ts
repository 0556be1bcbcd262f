import { recoveryScenarioOf } from '../scenario.js';
import type { EraseCommand, Scheduled } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

function erase(at: number, key: string, deletion: EraseCommand['deletion']): Scheduled<EraseCommand> {
  return { at, kind: 'erase', key, deletion, killAfter: null };
}

export const erasures: readonly Found[] = [
  {
    name: 'a restore of the SQL store undid an erasure',
    scenario: scenario(
      1,
      { log: 'binlog', payloads: true },
      {
        commits: [commit(100, 'ab')],
        commands: [erase(1_000, 'a', 'granted')],
        faults: [{ at: 2_000, kind: 'restore store', down: 100, lag: 1_200 }],
      },
    ),
  },
  {
    name: 'a process without a history read an erased event again',
    scenario: scenario(
      1,
      { log: 'binlog' },
      {
        commits: [commit(100, 'b'), commit(200, 'b'), commit(300, 'a')],
        commands: [
          erase(1_000, 'a', 'granted'),
          { at: 2_000, kind: 'switch history' },
          { at: 2_500, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'the printed statement ran during a replay from the table, which took the row for lost',
    scenario: scenario(
      4201887,
      {
        log: 'binlog',
        expires: true,
        onReplayStart: true,
        slowest: 400,
        checks: true,
        offersServer: true,
        horizon: 'attached',
      },
      {
        commits: [commit(2_422, 'ac'), commit(3_917, 'ab')],
        commands: [erase(2_616, 'a', 2_000)],
      },
    ),
  },
  {
    name: 'an erasure deleted the rows that would have shown that a new server has other positions',
    scenario: scenario(
      6403995,
      { log: 'binlog', slowest: 40, checks: true },
      {
        commits: [
          commit(253, 'b'),
          commit(433, 'b'),
          commit(533, 'aa'),
          commit(1_063, 'bc'),
          commit(2_463, 'B'),
        ],
        faults: [
          { at: 778, down: 200, kind: 'shift positions', commits: -1 },
          { at: 2_531, kind: 'lose log', down: 50 },
        ],
        commands: [
          { ...erase(787, 'a', 'granted'), killAfter: 232 },
          { at: 1_356, kind: 'offset back' },
        ],
      },
    ),
  },
  {
    name: 'an erased row was corrected instead of deleted',
    scenario: scenario(
      3102782,
      { log: 'slot' },
      {
        commits: [
          {
            at: 1_038,
            rows: [
              { key: 'a', fate: 'unreadable' },
              { key: 'c', fate: 'ok' },
            ],
          },
        ],
        commands: [{ at: 912, kind: 'offset forward' }, erase(1_114, 'a', 'never')],
      },
    ),
  },
  {
    name: 'an erasure left the entry of a row that a repair had read without its key',
    scenario: scenario(
      3101263,
      { log: 'binlog' },
      {
        commits: [
          {
            at: 0,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'c', fate: 'keyless' },
            ],
          },
          commit(3_163, 'cc'),
        ],
        faults: [
          { at: 1_089, kind: 'lose log', down: 100 },
          { at: 1_858, kind: 'restore store', down: 50, lag: 1_858 },
          { at: 3_952, kind: 'reuse ids', down: 0 },
        ],
        commands: [
          { at: 2_723, kind: 'retry' },
          { ...erase(3_391, 'c', 'granted'), killAfter: 336 },
        ],
      },
    ),
  },
  {
    name: 'an erased row was deleted while a rebuild read the table',
    scenario: recoveryScenarioOf(900804894),
  },
  {
    name: 'a failover lost the marks of an erasure that went on to replace the keys',
    scenario: recoveryScenarioOf(900901874),
  },
  {
    name: 'a stopped pipeline had entries of a key that the erasing one had forgotten',
    scenario: recoveryScenarioOf(918008014),
  },
  {
    name: 'a failover lost the shared marks while an erasure waited',
    scenario: recoveryScenarioOf(952003867),
  },
  {
    name: 'an erased row that is left in the table is reformatted, and fails a replay',
    scenario: recoveryScenarioOf(971000886),
  },
  {
    name: 'an erased row that was reformatted is deleted during a replay',
    scenario: recoveryScenarioOf(973018940),
  },
  {
    name: 'the rows of an undone erasure are deleted during the last replay',
    scenario: recoveryScenarioOf(980022699),
  },
  {
    name: 'a repair delivers a corrected row whose dead letter has no key',
    scenario: recoveryScenarioOf(988009454),
  },
];
