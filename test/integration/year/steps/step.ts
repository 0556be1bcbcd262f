import type { Team } from '../team/team.js';

/** Something that a team does during its year. A sequence names it with its arguments, as in `hold(staging,102)`. */
export interface Step {
  readonly name: string;
  /** How often it is drawn, in comparison with the others. Default: 1. */
  readonly weight?: number;
  /** Whether a team that still runs 0.7.0 takes it. It must need no remedy, because a release's messages cannot be corrected. */
  readonly beforeUpgrade?: true;
  /** Each list of arguments with which it can be taken now. The same steps must always lead to the same choices. */
  choices(team: Team): readonly (readonly string[])[];
  /** May leave processes stopped and applications paused: `Team.settle` follows. */
  run(team: Team, ...args: string[]): Promise<void>;
}

/** Every way to take one word from each list. */
export function combinations(...lists: readonly (readonly string[])[]): string[][] {
  return lists.reduce<string[][]>(
    (all, list) => all.flatMap((args) => list.map((word) => [...args, word])),
    [[]],
  );
}

export function namesOf(environments: Team['environments']): string[] {
  return environments.map(({ name }) => name);
}
