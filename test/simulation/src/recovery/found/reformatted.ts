import { recoveryScenarioOf } from '../scenario.js';
import { commit, scenario, type Found } from './notation.js';

export const reformatted: readonly Found[] = [
  {
    name: 'a dead letter overtook the rows of a repair, because its own row was reformatted meanwhile',
    scenario: scenario(
      1799123488,
      {
        onGap: 'repair',
        log: 'slot',
        sharedStore: true,
        expires: true,
        slowest: 400,
        overflows: true,
        checks: false,
        offersServer: true,
        orderedBy: 'id',
        forgetsKeys: true,
        horizon: 'wrapped',
      },
      {
        commits: [
          commit(78, 'c'),
          commit(187, 'b'),
          commit(1451, 'a'),
          commit(1980, 'bcc'),
          { ...commit(1998, 'w'), isOld: true },
          commit(2008, 'c'),
          { ...commit(2105, 'w'), isOld: true },
          { ...commit(2245, 'w'), isOld: true },
          commit(2317, 'a'),
          commit(2336, 'a'),
          commit(2380, 'a'),
          commit(2400, 'c'),
          commit(2504, 'a'),
        ],
        faults: [{ at: 2559, kind: 'purge log', lag: 60, down: 50 }],
        commands: [{ at: 2872, kind: 'reformat' }],
      },
    ),
  },
  {
    name: 'a row that fits one of its two records was taken for a sign of reused ids',
    scenario: scenario(
      1799123488,
      {
        onGap: 'repair',
        log: 'slot',
        expires: true,
        slowest: 400,
        overflows: true,
        checks: false,
        offersServer: true,
        orderedBy: 'id',
        forgetsKeys: true,
        horizon: 'wrapped',
      },
      {
        commits: [commit(187, 'b'), commit(1980, 'bcc'), commit(2008, 'c')],
        faults: [
          { at: 2559, kind: 'purge log', lag: 60, down: 50 },
          { at: 3430, kind: 'lose log', down: 100 },
        ],
        commands: [{ at: 2872, kind: 'reformat' }],
      },
    ),
  },
  {
    name: 'a confirmed repair took restored texts for new rows, and their entries expired',
    scenario: scenario(
      790012697,
      {
        onGap: 'repair',
        log: 'slot',
        expires: true,
        neighbour: true,
        slowest: 2,
        checks: true,
        offersServer: false,
      },
      {
        commits: [
          commit(610, 'b'),
          commit(745, 'ab'),
          commit(962, 'b'),
          commit(1105, 'a'),
          { at: 1124, rows: [{ key: 'y', fate: 'ok' }], open: 854 },
          commit(2755, 'b'),
        ],
        faults: [
          { at: 1351, kind: 'restore store', down: 600, lag: 1351 },
          { at: 1424, down: 600, kind: 'omit commits', lag: 600 },
          { at: 2945, kind: 'end neighbour', down: 600 },
          { at: 3477, kind: 'lose log', down: 100 },
        ],
        commands: [
          { at: 2265, kind: 'replay', from: 'middle', key: null, option: 'allowIncomplete', killAfter: null },
          { at: 3062, kind: 'reformat' },
        ],
      },
    ),
  },
  {
    name: 'a row with an entry in the lost log is reformatted between two sessions of its repair',
    scenario: scenario(
      782005894,
      {
        log: 'slot',
        stateTables: true,
        payloads: true,
        failingCalls: 0.02,
        slowest: 2,
        checks: false,
        offersServer: false,
      },
      {
        commits: [
          {
            at: 1301,
            rows: [
              { key: 'a', fate: 'ok' },
              { key: 'b', fate: 'flaky' },
            ],
          },
          commit(3043, 'bac'),
        ],
        faults: [
          { at: 1937, kind: 'failover', down: 600, lag: 150 },
          { at: 3422, kind: 'lose log', down: 600 },
        ],
        commands: [
          { at: 1165, kind: 'hold', key: 'a', lasts: 300 },
          { at: 4009, kind: 'reformat' },
        ],
      },
    ),
  },
  {
    name: 'a row is reformatted between two sessions of its repair, skipped, and reformatted again',
    scenario: scenario(
      777001307,
      {
        onGap: 'repair',
        log: 'binlog',
        stateTables: true,
        oldRows: 2,
        onFailure: 'skip',
        slowest: 400,
        checks: true,
        offersServer: true,
      },
      {
        commits: [
          {
            at: 63,
            rows: [
              { key: 'b', fate: 'ok' },
              { key: 'c', fate: 'flaky' },
              { key: 'c', fate: 'ok' },
            ],
          },
          commit(392, 'c'),
          {
            at: 1233,
            rows: [
              { key: 'c', fate: 'flaky' },
              { key: 'a', fate: 'ok' },
            ],
          },
          commit(1839, 'b'),
          commit(1935, 'a'),
          {
            at: 1990,
            rows: [
              { key: 'c', fate: 'poison' },
              { key: 'c', fate: 'flaky' },
              { key: 'a', fate: 'ok' },
            ],
          },
          commit(2012, 'b'),
          commit(2081, 'cb'),
          { at: 2113, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
          { at: 2240, rows: [{ key: 'a', fate: 'flaky' }] },
          { at: 2259, rows: [{ key: 'w', fate: 'ok' }], isOld: true },
        ],
        faults: [
          { at: 2064, kind: 'lose log', down: 100 },
          { at: 2259, kind: 'lose log', down: 0 },
          { at: 2713, down: 200, kind: 'shift positions', commits: 1 },
          { at: 3340, kind: 'restore store', down: 0, lag: 600 },
        ],
        commands: [
          { at: 2478, kind: 'hold', key: 'c', lasts: 300 },
          { at: 3440, kind: 'reformat' },
        ],
      },
    ),
  },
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
  {
    name: 'a repair reads a reformatted row whose text is restored before it is handled',
    scenario: recoveryScenarioOf(961005483),
  },
  {
    name: 'rows are reformatted during a repair, and a keyless record expires',
    scenario: recoveryScenarioOf(982003594),
  },
  {
    name: 'the records of a row from before and after an accepted reformat expire',
    scenario: recoveryScenarioOf(984001265),
  },
  {
    name: 'the entry of a text that a repair has read during a refused reformat expires',
    scenario: recoveryScenarioOf(988007338),
  },
];
