import { tally } from '../figures.js';
import { isSharingSeed } from '../sharing-scenario.js';
import { Simulation } from '../simulation.js';
import { FOUND_REBUILDS } from './rebuilds/found.js';
import { withLateEvents, withOperators } from './rebuilds/operators.js';
import {
  rebuildScenarioOf,
  withLosses,
  withRoutes,
  withSharedTransactions,
  withSlowCommits,
  type RebuildScenario,
} from './rebuilds/scenario.js';
import { RebuildWorld } from './rebuilds/world.js';
import { projectionScenarioOf, type ProjectionScenario } from './scenario.js';
import { ProjectionWorld } from './world.js';

type Scenario = ProjectionScenario | RebuildScenario;

/**
 * Even seeds play `waitFor`, replays of several keys and `startFrom`, with crashes, parked keys and an expiring history. Odd seeds
 * play rebuilds among other commands of an operator, every second one with lost logs or pruning, every third with slow commits,
 * and every fifth with routes. Of seven, two have events that are handled late, and four have plans and abandoned runs.
 */
export const projections = new Simulation<Scenario>({
  runs: { default: 2_000, mutant: 300 },
  found: [
    ...[
      { name: 'a row that was pending for longer than the retention was left out', seed: 625 },
      { name: 'the same, with a history that has no payloads', seed: 789 },
      { name: 'the owner released the log while the changed keys were listed', seed: 502 },
      { name: 'a resumed start from a history moved the first dead letter of a key', seed: 66000584 },
      { name: 'a replay that was given up refused the next one, which had other options', seed: 651003570 },
      { name: 'a replay was killed after its end, and its events expired before the next', seed: 792004146 },
    ].map(({ name, seed }) => ({ name, scenario: projectionScenarioOf(seed) })),
    ...FOUND_REBUILDS,
    ...Object.entries({
      'a rebuild began beside one that a release had told to stop': 910695,
      'the same with a rebuild of several keys': 910207,
      'a held key was rebuilt although the plan had left it out': 910125,
      'a rebuild of a key without events was killed': 910159,
      'a repair handled a dead letter that a crashed owner had not saved': 910269,
      'a replay that was told to stop between two groups waited for itself': 930455,
      'the printed command resumes a replay of one key': 930131,
    }).map(([name, seed]) => ({ name, scenario: scenarioOf(seed) })),
    {
      name: 'a repair repeated a rebuilt event that two crashed owners had left unrecorded',
      scenario: withLosses(rebuildScenarioOf(793003981)),
    },
    {
      name: 'a rebuild passed over a skipped, undeliverable row that a repair then parked again',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(785006457))),
    },
    {
      name: 'a repair repeated a row behind the dead letter of a lost commit',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(786000645))),
    },
    {
      name: 'a rebuild waited for a repair, and that for the keys of a failed rebuild',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(785002137))),
    },
    {
      name: 'a repair delivered a corrected row, and a rebuild its unsaved dead letter',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(784001649))),
    },
    {
      name: 'a rebuild left out a new row with the id and key of a discarded, lost one',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(748001409))),
    },
    {
      name: 'a rebuild passed over such a row when it failed',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(752001777))),
    },
    {
      name: 'a failover during a rebuild lost every row',
      scenario: withLosses(rebuildScenarioOf(758004769)),
    },
    {
      name: 'after a crash in an idle log, the offset stayed behind its checkpoint',
      scenario: withSlowCommits(rebuildScenarioOf(762005499)),
    },
    {
      name: 'a repair stored an unsaved dead letter again behind a corrected row',
      scenario: withSlowCommits(withLosses(rebuildScenarioOf(741001437))),
    },
    {
      name: 'a stop beside a rebuild waited for four slow commits',
      scenario: withSlowCommits(rebuildScenarioOf(741000507)),
    },
    {
      name: 'an abandoned call put back the events that its first part had committed',
      scenario: withSharedTransactions(rebuildScenarioOf(55)),
    },
    {
      name: 'the second part of a shared call spent the attempt of a healthy event',
      scenario: withSharedTransactions(rebuildScenarioOf(671)),
    },
    {
      name: 'a skipped event announced a rebuild behind a row that a repair had yet to deliver',
      scenario: withSlowCommits(withLosses(withSharedTransactions(rebuildScenarioOf(9729)))),
    },
  ],
  scenarioOf,
  worldOf: (scenario, trace) =>
    'handlers' in scenario ? new RebuildWorld(scenario, trace) : new ProjectionWorld(scenario, trace),
  figuresOf: ({ commits, steps }) => ({
    rows: commits.reduce((sum, { rows }) => sum + rows.length, 0),
    faults: tally(steps.map(({ kind }) => kind)),
  }),
  partsOf: ({ commits, steps }) => commits.length + steps.length,
  without<One extends Scenario>(scenario: One, kept: readonly boolean[]): One {
    let part = 0;
    const isKept = (): boolean => kept[part++] === true;
    return { ...scenario, steps: scenario.steps.filter(isKept), commits: scenario.commits.filter(isKept) };
  },
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});

function scenarioOf(seed: number): Scenario {
  if (seed % 2 === 0) return projectionScenarioOf(seed);
  const variants = [
    seed % 5 === 2 && withRoutes,
    isSharingSeed(seed) && withSharedTransactions,
    seed % 4 === 1 && withLosses,
    seed % 3 === 0 && withSlowCommits,
    seed % 7 < 2 && withLateEvents,
    [1, 2, 4, 6].includes(seed % 7) && withOperators,
  ];
  return variants.reduce((scenario, vary) => (vary ? vary(scenario) : scenario), rebuildScenarioOf(seed));
}
