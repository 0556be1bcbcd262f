import { Random, type DatabaseKind } from '@strandline/test-kit';
import type { Sequence, Taken } from './sequence.js';
import { STEPS } from './steps/index.js';
import type { Step } from './steps/step.js';
import type { Beginning, Team } from './team/team.js';

/** Chooses each step when the one before it has ended, because the choices depend on the team's state. */
export interface Plan {
  readonly beginning: Beginning;
  /** Null ends the year. */
  next(team: Team, taken: readonly Taken[]): Taken | null;
}

/** A given sequence has a step that the steps before it do not allow. */
export class ImpossibleStep extends Error {}

function choicesOf(step: Step, team: Team): ReturnType<Step['choices']> {
  return team.release === 'current' || step.beforeUpgrade === true ? step.choices(team) : [];
}

/** Six to eight steps. Consecutive seeds favour each step in turn, and one team in five begins with 0.7.0. */
export function drawnPlan(kind: DatabaseKind, seed: number): Plan {
  const random = new Random(seed);
  const favourite = STEPS[seed % STEPS.length];
  const length = random.between(6, 8);
  const beginning: Beginning = {
    kind,
    ...(kind === 'postgres' ? { version: random.pick([16, 17]) } : { gtids: random.chance(0.5) }),
    release: random.chance(0.2) ? '0.7.0' : 'current',
  };
  const weightOf = (step: Step, taken: readonly Taken[]): number => {
    const times = taken.filter(([name]) => name === step.name).length;
    // Most of a year runs the present release.
    if (step.name === 'upgrade-strandline' && taken.length >= 2) return 1e9;
    return (step.weight ?? 1) * (step === favourite && times === 0 ? 10 : 1 / (1 + times));
  };
  return {
    beginning,
    next(team, taken) {
      if (taken.length === length) return null;
      const possible = STEPS.filter((step) => choicesOf(step, team).length > 0);
      const name = random.weighted(
        Object.fromEntries(possible.map((step) => [step.name, weightOf(step, taken)])),
      );
      return [name, ...random.pick(choicesOf(stepNamed(name), team))];
    },
  };
}

export function givenPlan({ beginning, steps }: Sequence): Plan {
  return {
    beginning,
    next(team, taken) {
      const step = steps[taken.length];
      if (step === undefined) return null;
      const [name, ...args] = step;
      const choices = choicesOf(stepNamed(name), team).map((choice) => choice.join());
      if (!choices.includes(args.join()))
        throw new ImpossibleStep(`${name}(${args.join()}) is none of the choices: ${choices.join(' | ')}`);
      return step;
    },
  };
}

export function stepNamed(name: string): Step {
  const step = STEPS.find((each) => each.name === name);
  if (step === undefined) throw new Error(`There is no step ${name}.`);
  return step;
}
