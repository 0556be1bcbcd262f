import type { Setup } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

const CHECKED = {
  log: 'slot',
  sharedStore: true,
  onGap: 'repair',
  horizon: 'plain',
} satisfies Partial<Setup>;

/** Changes to rows that the owner has checked. It has a horizon within two seconds of a commit. */
export const horizons: readonly Found[] = [
  {
    name: 'new rows take the ids of checked ones that have expired',
    scenario: scenario(
      1,
      { ...CHECKED, expires: true },
      {
        commits: [commit(100, 'abb'), commit(3_100, 'cbb')],
        faults: [
          { at: 3_000, kind: 'reuse ids', down: 0 },
          { at: 3_200, kind: 'lose log', down: 400 },
        ],
      },
    ),
  },
  {
    name: 'the checked rows are deleted together with those of a gap',
    scenario: scenario(1, CHECKED, {
      commits: [commit(100, 'ab'), commit(2_900, 'c')],
      faults: [
        { at: 3_000, kind: 'reuse ids', down: 0 },
        { at: 3_200, kind: 'lose log', down: 400 },
      ],
    }),
  },
  {
    name: 'the log omits rows that look older than the horizon',
    scenario: scenario(
      1,
      { ...CHECKED, checks: true, horizon: 'attached' },
      {
        commits: [commit(100, 'ab'), commit(2_900, 'ac')],
        faults: [{ at: 3_000, kind: 'omit commits', lag: 200, down: 300 }],
      },
    ),
  },
  {
    name: 'the offset goes back before the horizon, and the log is lost',
    scenario: scenario(
      1,
      { ...CHECKED, log: 'binlog', slowest: 400 },
      {
        commits: [commit(100, 'aa'), commit(200, 'aab')],
        commands: [{ at: 3_000, kind: 'offset back' }],
        faults: [{ at: 3_600, kind: 'lose log', down: 400 }],
      },
    ),
  },
];
