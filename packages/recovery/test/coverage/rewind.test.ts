import { expect, test } from 'vitest';
import { position } from '../../../delivery/test/helpers/fixtures.js';
import { checkRewind } from '../../src/coverage/rewind.js';
import * as act from './story.js';
import { RUNS, SKIPS, tell, type Act } from './story.js';

const GOES_ON = [act.commits('a'), act.catchesUp];
/** A repair at 4 delivers these rows, and the log then has 5. */
const repairs = (ids: readonly number[]): Act[] => [
  ...RUNS,
  act.commits('ab'),
  act.plansRepair(),
  act.starts,
  act.deliversPlan(ids),
  ...GOES_ON,
];

test.each<[string, readonly Act[], number, string | null]>([
  ['over delivered events', RUNS, 0, null],
  ['into a skipped part', SKIPS, 3, null],
  ['over expired events', [...RUNS, act.historyExpires, ...GOES_ON], 0, null],
  ['to a repair', repairs([3, 4]), 4, null],
  ['over a repair', repairs([3, 4]), 3, 'before the repair at p4'],
  ['over a repair without rows', repairs([]), 3, null],
  ['over an expired repair', [...repairs([3, 4]), act.historyExpires, ...GOES_ON], 3, 'start of the history'],
])('a move back %s', async (_, story, to, refusal) => {
  const stage = await tell(story);
  const { request, state } = await stage.timeline();
  const error: unknown = await checkRewind(request, state, position(to), await stage.offset()).then(
    () => null,
    (reason: unknown) => reason,
  );
  expect(error).toEqual(
    refusal &&
      expect.objectContaining({
        code: 'PIPELINE_POSITION',
        message: expect.stringContaining(refusal) as string,
      }),
  );
});
