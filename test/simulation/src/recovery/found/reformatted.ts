import { commit, scenario, type Found } from './notation.js';

export const reformatted: readonly Found[] = [
  {
    name: 'reformatted rows passed for accepted while a repair had them in memory',
    scenario: scenario(
      747006613,
      { onGap: 'repair', log: 'slot', sharedStore: true, expires: true, slowest: 400, checks: false },
      {
        commits: [commit(2295, 'a'), commit(2404, 'cba'), commit(2487, 'ab')],
        faults: [
          { at: 2360, kind: 'lose log', down: 0 },
          { at: 3932, kind: 'lose log', down: 50 },
        ],
        commands: [{ at: 2957, kind: 'reformat' }],
      },
    ),
  },
  {
    name: 'a repair recorded a reformatted row whose text was then restored',
    scenario: {
      seed: 652000376,
      setup: {
        onGap: 'stop',
        standby: false,
        log: 'binlog',
        sharedStore: false,
        stateTables: false,
        history: true,
        payloads: false,
        expires: false,
        deletesRows: false,
        samePayloads: false,
        oldRows: 0,
        onFailure: 'park',
        onReplayStart: false,
        neighbour: false,
        failingCalls: 0,
        slowest: 2,
        overflows: false,
        checks: false,
        orderedBy: 'id',
      },
      commits: [
        {
          at: 2053,
          rows: [
            { key: 'b', fate: 'poison' },
            { key: 'c', fate: 'ok' },
            { key: 'a', fate: 'flaky' },
          ],
        },
      ],
      faults: [{ at: 2047, kind: 'move', down: 50 }],
      commands: [
        { at: 2016, kind: 'hold', key: 'a', lasts: 2500 },
        { at: 3039, kind: 'reformat' },
      ],
    },
  },
  {
    name: 'the same, when the acceptance was refused for the repair',
    scenario: {
      seed: 652002236,
      setup: {
        onGap: 'repair',
        standby: false,
        log: 'binlog',
        sharedStore: true,
        stateTables: false,
        history: true,
        payloads: false,
        expires: false,
        deletesRows: false,
        samePayloads: false,
        oldRows: 0,
        onFailure: 'park',
        onReplayStart: false,
        neighbour: false,
        failingCalls: 0.02,
        slowest: 2,
        overflows: false,
        checks: false,
        orderedBy: 'id',
      },
      commits: [{ at: 1811, rows: [{ key: 'w', fate: 'ok' }], isOld: true }],
      faults: [{ at: 1844, kind: 'lose log', down: 100 }],
      commands: [{ at: 2271, kind: 'reformat' }],
    },
  },
];
