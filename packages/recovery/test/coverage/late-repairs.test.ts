import { expect, test } from 'vitest';
import { stretchesOf } from '../../src/coverage/divide.js';
import { lateKeys } from '../../src/coverage/late-repairs.js';
import * as act from './story.js';
import { LOSES_LOG, PLAN, RUNS, SKIPS, tell, type Act } from './story.js';

/** Its note does not say whether it is late, like those of 0.7.0. */
const repairs = (ids: readonly number[]): Act[] => [act.plansRepair(), act.starts, act.deliversPlan(ids)];

const isNoted =
  (isLate: boolean): Act =>
  async (stage) =>
    (await stage.notes()).setGap(PLAN, { isLate });

test.each<[string, readonly Act[], string]>([
  ['it follows a lost log', [...LOSES_LOG, ...repairs([3, 4])], ''],
  ['the log was read between its gap and itself', [...SKIPS, act.repairNotes(2, PLAN), ...repairs([3])], 'a'],
  [
    'that log had no event of its keys',
    [...SKIPS, act.repairNotes(2, PLAN), ...repairs([4]), isNoted(false)],
    '',
  ],
  ['its row has bypassed the log', [...RUNS, act.commits('b'), ...repairs([3]), isNoted(true)], 'b'],
  [
    'the offset has gone back into its gap',
    [...RUNS, act.commits('aa'), ...repairs([3, 4]), act.operatorMovesOffsetTo(3), act.starts, act.catchesUp],
    'a',
  ],
])('the keys that a repair has out of order when %s', async (_, story, keys) => {
  const timeline = await (await tell(story)).timeline();
  const stretches = stretchesOf(timeline, { after: 'p0', until: timeline.state.head });
  expect([...(await lateKeys(timeline, stretches, new Set('ab')))].join('')).toBe(keys);
});
