import { describe, expect, test } from 'vitest';
import { openGaps, stateOf, type GapState } from '../../src/coverage/gaps.js';
import { listsOf } from '../../src/history/notes.js';
import { baselineLists } from '../../src/repair/baseline.js';
import * as act from './story.js';
import { DELETED, LOSES_LOG, OTHER_PLAN, PLAN, RUNS, SKIPS, tell, type Act } from './story.js';

const REPAIRS = [...LOSES_LOG, act.plansRepair(), act.starts, act.deliversPlan([3, 4])];
const DOUBTS = [...LOSES_LOG, act.plansRepair(PLAN, [DELETED]), act.starts, act.deliversPlan([4])];
const UNRECORDED = [...RUNS, act.runsWithoutHistory('ab'), act.starts];

describe('the state of a gap', () => {
  test.each<[string, readonly Act[], GapState]>([
    ['an operator has moved the offset past it', SKIPS, 'open'],
    ['version 0.2.0 has moved past it, and left no note', [...SKIPS, act.noteIsLost('2')], 'open'],
    ['an owner without a history has delivered it', UNRECORDED, 'unrecorded'],
    ['its repair has begun', [...LOSES_LOG, act.plansRepair(), act.starts], 'planned'],
    ['its repair has delivered all rows', REPAIRS, 'repaired'],
    ['version 0.2.0 has repaired it, and left no note', [...REPAIRS, act.noteIsLost(PLAN)], 'repaired'],
    ['a repair has found no row missing', [...SKIPS, act.repairNotes(2, null)], 'repaired'],
    [
      'a repair was noted, and crashed before it moved the offset',
      [...SKIPS, act.repairNotes(2, PLAN)],
      'planned',
    ],
    [
      'a later repair has delivered its rows',
      [...SKIPS, act.repairNotes(2, PLAN), act.plansRepair(), act.starts, act.deliversPlan([3, 4])],
      'repaired',
    ],
    [
      'the later repair that has finished is not the one in its note',
      [...SKIPS, act.repairNotes(2, OTHER_PLAN), act.plansRepair(), act.starts, act.deliversPlan([])],
      'planned',
    ],
    [
      'a second process has rewritten the note, but the first repair has finished at the end of the gap',
      [...REPAIRS, async (stage) => (await stage.notes()).setGap(PLAN, { plan: OTHER_PLAN })],
      'repaired',
    ],
    ['its repair suspects deleted rows', DOUBTS, 'doubtful'],
    ['an operator has accepted that doubt', [...DOUBTS, act.operatorAccepts(PLAN)], 'doubtful'],
  ])('when %s', async (_, story, state) => {
    const timeline = await (await tell(story)).timeline();
    const afterGaps = timeline.steps.filter(({ followsGap }) => followsGap);
    expect(afterGaps.map((step) => stateOf(timeline, step))).toEqual([state]);
  });

  test('a replay that leaves the repair out does not count the gap as repaired', async () => {
    const story = [
      ...SKIPS,
      act.repairNotes(2, PLAN),
      act.plansRepair(),
      act.starts,
      act.deliversPlan([3, 4]),
    ];
    const timeline = await (await tell(story)).timeline();
    const ofLog = timeline.steps.filter(({ isTable }) => !isTable);
    const afterGaps = ofLog.filter(({ followsGap }) => followsGap);
    expect(afterGaps.map((step) => stateOf(timeline, step, ofLog))).toEqual(['planned']);
  });
});

describe('the gaps that verify must look into', () => {
  const PLAIN = { isAccepted: false, isCovered: false, isHidden: false };

  test.each<[string, readonly Act[], boolean, readonly object[]]>([
    ['the pipeline has read everything', RUNS, false, []],
    ['it was restarted', [...RUNS, act.starts, act.commits('a'), act.catchesUp], false, []],
    [
      'the offset was moved ahead, and no owner has started there',
      [...RUNS, act.commits('ab'), act.operatorMovesOffsetTo(4)],
      false,
      [{ ...PLAIN, name: '2', span: Infinity, endsAt: 'p4' }],
    ],
    ['an owner has continued there', SKIPS, false, [{ ...PLAIN, name: '2', span: 2 }]],
    [
      'the operator has accepted that',
      [...SKIPS, act.operatorAccepts('2')],
      false,
      [{ name: '2', isAccepted: true }],
    ],
    [
      'the offset was moved back before the gap, so the log will fill it',
      [...SKIPS, act.operatorMovesOffsetTo(2)],
      false,
      [],
    ],
    ['the log has filled it', [...SKIPS, act.operatorMovesOffsetTo(2), act.starts, act.catchesUp], false, []],
    [
      'the entries after the gap have expired',
      [...SKIPS, act.historyExpires],
      false,
      [{ name: '2', span: 0 }],
    ],
    [
      'an owner without a history ran later, so the rows of the gap now count as older than the history',
      [...SKIPS, act.runsWithoutHistory('a'), act.starts],
      false,
      [{ name: '2', isHidden: true }],
    ],
    ['an owner without a history has delivered the gap', UNRECORDED, false, []],
    ['a repair is delivering its rows', [...LOSES_LOG, act.plansRepair(), act.starts], false, []],
    [
      'the log is lost again during that repair, and no event has overtaken its rows',
      [...LOSES_LOG, act.plansRepair(), act.starts],
      true,
      [{ name: PLAN, isCovered: true }],
    ],
    [
      'the operator has abandoned that repair',
      [...LOSES_LOG, act.plansRepair(), act.starts, act.operatorMovesOffsetTo(4), act.starts],
      false,
      [{ name: PLAN, isCovered: false }],
    ],
    ['the repair has finished', REPAIRS, false, []],
    ['the repair has finished with a doubt', DOUBTS, false, []],
  ])('when %s', async (_, story, isLogLost, gaps) => {
    const stage = await tell(story);
    const baseline = await baselineLists(listsOf(stage.config) ?? expect.fail(), 'shop');
    const { watermark } = await stage.offset();
    expect(openGaps(await stage.timeline(), baseline, watermark, isLogLost)).toMatchObject(gaps);
  });
});

describe('the doubts that verify reports', () => {
  test.each<[string, readonly Act[], readonly object[]]>([
    ['a repair has left none', REPAIRS, []],
    ['a repair has left one', DOUBTS, [DELETED]],
    ['the history of that repair has expired', [...DOUBTS, act.historyExpires], [DELETED]],
    ['an operator has accepted it', [...DOUBTS, act.operatorAccepts(PLAN)], []],
  ])('when %s', async (_, story, doubts) => {
    expect((await (await tell(story)).notes()).openDoubts).toEqual(doubts);
  });
});

test('a doubt that concerns no gap is reported, and is not among the gaps', async () => {
  const notes = await (await tell(RUNS)).notes();
  const doubt = { code: 'reused-ids', problem: 'Ids were reused.' } as const;
  await notes.setDoubt('reused ids', doubt);
  expect(notes).toMatchObject({ gaps: new Map(), openDoubts: [doubt], hasUncomparedGap: false });
  await notes.acceptDoubts();
  expect(notes).toMatchObject({ openDoubts: [], hasDoubts: true });
});
