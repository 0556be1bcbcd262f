import { Random } from '@strandline/test-kit/random';
import { tally } from '../figures.js';
import { Simulation } from '../simulation.js';
import { MoveWorld, type Move, type MoveScenario } from './move-world.js';

export function moveScenarioOf(seed: number): MoveScenario {
  const random = new Random(seed ^ 0x30fe);
  const keys = (most: number): string[] =>
    Array.from({ length: random.between(0, most) }, () =>
      random.weighted({ a: 4, b: 3, held: 2, parked: 2 }),
    );
  const moves = Array.from({ length: random.between(1, 3) }, (): Move => ({
    kind: random.weighted<Move['kind']>({ dump: 3, volume: 3, 'volume back': 1 }),
    before: keys(8),
    afterBackup: random.chance(0.35) ? keys(5) : null,
    isKilled: random.chance(0.2),
    meanwhile: keys(2),
    crashes: Array.from({ length: random.between(0, 3) }, () => random.between(0, 400)),
  }));
  return { seed, log: random.pick(['slot', 'binlog']), moves };
}

/** A pipeline whose database moves, and so gets another name in the offset store. */
export const moves = new Simulation<MoveScenario>({
  runs: { default: 1_000, mutant: 300 },
  found: [],
  scenarioOf: moveScenarioOf,
  worldOf: (scenario, trace) => new MoveWorld(scenario, trace),
  figuresOf: (scenario) => ({
    rows: scenario.moves.flatMap((one) => [...one.before, ...(one.afterBackup ?? []), ...one.meanwhile])
      .length,
    faults: tally(scenario.moves.map(({ kind }) => kind)),
  }),
  partsOf: (scenario) => scenario.moves.length,
  without: (scenario, kept) => ({ ...scenario, moves: scenario.moves.filter((_, at) => kept[at] === true) }),
  ruleOf: (error) => error?.message.split(':')[0] ?? null,
});
