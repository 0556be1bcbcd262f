import { trackUsage, type Exemption } from './exemptions.js';
import { add, noFigures, tally, type Figures } from './figures.js';
import { play, type Playable } from './play.js';
import { shrunk, type Shrinkable } from './shrink.js';

/** One kind of schedule. */
export interface Definition<Scenario> extends Shrinkable<Scenario> {
  /** The number of schedules for `npm run simulate`, and the number within which a mutation must be detected. */
  readonly runs: { readonly default: number; readonly mutant: number };
  /** Schedules that have failed before. */
  readonly found: readonly { readonly name: string; readonly scenario: Scenario }[];
  scenarioOf(seed: number): Scenario;
  /** @param trace gets a line for everything that happens */
  worldOf(scenario: Scenario, trace?: (line: string) => void): Playable;
  figuresOf(scenario: Scenario): Pick<Figures, 'rows' | 'faults'>;
}

/** How schedules treat the exemptions. */
export interface Counting {
  /** Plays a schedule again without each exemption that it has only allowed for. */
  readonly decides?: boolean;
  /** An exemption that does not apply. */
  readonly without?: Exemption | undefined;
}

/** Plays and minimizes the schedules of one kind. */
export class Simulation<Scenario extends { readonly seed: number }> {
  readonly #definition: Definition<Scenario>;

  constructor(definition: Definition<Scenario>) {
    this.#definition = definition;
  }

  get runs(): Definition<Scenario>['runs'] {
    return this.#definition.runs;
  }

  /** Plays `runs` seeds from `first`, and stops when `enough` of them have broken a promise. */
  async playSeeds(first: number, runs: number, enough: number, counting: Counting = {}): Promise<Figures> {
    const figures = noFigures();
    for (let seed = first; seed < first + runs && figures.broken.length < enough; seed += 1)
      add(figures, await this.#playOne(this.#definition.scenarioOf(seed), counting));
    return figures;
  }

  async playFound(enough = Infinity, counting: Counting = {}): Promise<Figures> {
    const figures = noFigures();
    for (const { name, scenario } of this.#definition.found) {
      if (figures.broken.length >= enough) break;
      add(figures, await this.#playOne(scenario, counting, name));
    }
    return figures;
  }

  /** Plays one seed, or the regression schedule with this name if there is one. */
  async playSchedule(schedule: number | string, counting: Counting = {}): Promise<Figures> {
    if (typeof schedule === 'number') return this.playSeeds(schedule, 1, 1, counting);
    const found = this.#definition.found.find(({ name }) => name === schedule);
    return found === undefined ? noFigures() : this.#playOne(found.scenario, counting, found.name);
  }

  /**
   * Plays the steps of that schedule with the delays of other seeds, until one fails. Any further call of a store shifts all
   * later delays, so a schedule that has found a race may need others to find it again.
   */
  async playWithOtherDelays(schedule: number | string, runs: number): Promise<Figures> {
    const found = this.#definition.found.find(({ name }) => name === schedule);
    const scenario = typeof schedule === 'number' ? this.#definition.scenarioOf(schedule) : found?.scenario;
    const figures = noFigures();
    if (scenario === undefined) return figures;
    for (let seed = 1; seed <= runs && figures.broken.length === 0; seed += 1)
      add(figures, await this.#playOne({ ...scenario, seed }, {}, found?.name));
    return { ...figures, broken: figures.broken.map((one) => ({ ...one, seed: scenario.seed })) };
  }

  /** The smallest schedule that still fails, and its trace. */
  async explain(seed: number, name: string | undefined, { without }: Counting = {}): Promise<string[]> {
    trackUsage(without ?? null);
    const definition = this.#definition;
    const broken = definition.found.find((one) => one.name === name)?.scenario ?? definition.scenarioOf(seed);
    const errorOf = (scenario: Scenario): Promise<Error | null> => play(definition.worldOf(scenario));
    const rule = definition.ruleOf(await errorOf(broken));
    const smallest = await shrunk(
      broken,
      definition,
      async (scenario) => definition.ruleOf(await errorOf(scenario)) === rule,
    );
    const state: string[] = [];
    Error.stackTraceLimit = 20;
    const error = await play(definition.worldOf(smallest, (line) => state.push(line)));
    return [
      `\nseed ${String(seed)}, made smaller: ${error?.message ?? 'nothing is broken any more'}`,
      ...(error?.cause instanceof Error ? [error.cause.stack ?? ''] : []),
      JSON.stringify(smallest),
      ...state,
    ];
  }

  async #playOne(
    scenario: Scenario,
    { decides = false, without }: Counting,
    name?: string,
  ): Promise<Figures> {
    const { excused, allowedFor } = trackUsage(without ?? null);
    const world = this.#definition.worldOf(scenario);
    const error = await play(world);
    const broken =
      error === null
        ? []
        : [{ seed: scenario.seed, ...(name !== undefined && { name }), error: error.message }];
    const seen = { ...world.seen };
    const undecided: Exemption[] = [];
    for (const exemption of [...allowedFor].filter((one) => !excused.has(one))) {
      if (!decides || error !== null) undecided.push(exemption);
      else if (await this.#failsWithout(exemption, scenario)) excused.add(exemption);
    }
    return {
      runs: 1,
      ...this.#definition.figuresOf(scenario),
      seen,
      excused: tally([...excused]),
      undecided: tally(undecided),
      broken,
    };
  }

  async #failsWithout(exemption: Exemption, scenario: Scenario): Promise<boolean> {
    trackUsage(exemption);
    return (await play(this.#definition.worldOf(scenario))) !== null;
  }
}
