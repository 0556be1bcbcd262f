import { expect, test } from 'vitest';
import { coverage } from '../../src/coverage/coverage.js';
import type { Stretch } from '../../src/history/stretches.js';
import * as act from './story.js';
import { DELETED, LOSES_LOG, PLAN, RUNS, SKIPS, tell, type Act } from './story.js';

const REPAIRS = [
  ...LOSES_LOG,
  act.plansRepair(),
  act.starts,
  act.deliversPlan([3, 4]),
  act.commits('a'),
  act.catchesUp,
];
const REPAIRS_LATE = [
  ...SKIPS,
  act.logIsGoneThrough(5),
  act.commits('b'),
  act.catchesUp,
  act.repairNotes(2, PLAN),
  act.plansRepair(),
  act.starts,
  act.deliversPlan([3, 4]),
];

function shown({ step, after, through }: Stretch): string {
  return step?.isTable === true
    ? 'repair'
    : `${step === null ? 'unrecorded' : 'history'} ${after}-${through}`;
}

// A row has the story, the range, its parts, and the causes of what it lacks.
test.each<[string, readonly Act[], string, string, readonly string[]]>([
  ['the history has all of it', RUNS, 'p0-p2', 'history p0-p2', []],
  ['it is a part of a span', RUNS, 'p1-p2', 'history p1-p2', []],
  [
    'its end is still unread in the log',
    [...RUNS, act.commits('a')],
    'p0-p3',
    'history p0-p2, unrecorded p2-p3',
    [],
  ],
  ['its end is lost with the log', LOSES_LOG, 'p0-p4', 'history p0-p2, unrecorded p2-p4', ['gap']],
  [
    'the log still has what an operator skipped',
    SKIPS,
    'p0-p5',
    'history p0-p2, unrecorded p2-p4, history p4-p5',
    [],
  ],
  [
    'the log no longer has that',
    [...SKIPS, act.logIsGoneThrough(5)],
    'p0-p5',
    'history p0-p2, unrecorded p2-p4, history p4-p5',
    ['gap'],
  ],
  ['it begins after that gap', [...SKIPS, act.logIsGoneThrough(5)], 'p4-p5', 'history p4-p5', []],
  ['a repair stands for a lost log', REPAIRS, 'p0-p5', 'history p0-p2, repair, history p4-p5', []],
  [
    'that repair has not finished',
    [...LOSES_LOG, act.plansRepair(), act.starts],
    'p0-p4',
    'history p0-p2, unrecorded p2-p4, repair',
    ['gap'],
  ],
  [
    'that repair suspects deleted rows, even if an operator has accepted it',
    [
      ...LOSES_LOG,
      act.plansRepair(PLAN, [DELETED]),
      act.starts,
      act.deliversPlan([4]),
      act.operatorAccepts(PLAN),
    ],
    'p0-p4',
    'history p0-p2, unrecorded p2-p4, repair',
    ['gap', 'doubtful repair'],
  ],
  ['a later repair has the skipped rows', REPAIRS_LATE, 'p0-p6', 'history p0-p2, history p4-p6, repair', []],
  [
    'it ends before that repair',
    REPAIRS_LATE,
    'p0-p5',
    'history p0-p2, unrecorded p2-p4, history p4-p5',
    ['gap'],
  ],
  [
    'an owner without a history has delivered a part, and released its log',
    [
      ...RUNS,
      act.runsWithoutHistory('ab'),
      act.logIsGoneThrough(4),
      act.starts,
      act.commits('a'),
      act.catchesUp,
    ],
    'p0-p5',
    'history p0-p2, unrecorded p2-p4, history p4-p5',
    ['gap'],
  ],
  [
    'its start has expired, and the log has it',
    [...RUNS, act.historyExpires, act.commits('a'), act.catchesUp],
    'p0-p3',
    'unrecorded p0-p2, history p2-p3',
    [],
  ],
  [
    'its start has expired, and the log is gone',
    [...RUNS, act.historyExpires, act.commits('a'), act.catchesUp, act.logIsGoneThrough(3)],
    'p0-p3',
    'unrecorded p0-p2, history p2-p3',
    ['gap'],
  ],
])('the coverage of a range when %s', async (_, story, range, parts, causes) => {
  const [after = '', until = ''] = range.split('-');
  const { stretches, omissions } = await coverage(await (await tell(story)).timeline(), { after, until });
  expect(stretches.map(shown).join(', ')).toBe(parts);
  expect(omissions.map(({ cause }) => cause)).toEqual(causes);
});
