import { Failure } from './failure.js';
import { givenPlan, stepNamed, type Plan } from './plans.js';
import { formatStep, type Sequence, type Taken } from './sequence.js';
import { freeKeys } from './steps/keys.js';
import type { Releases } from '../shared/releases.js';
import { Team } from './team/team.js';
import { Transcript } from './team/transcript.js';

export interface Played {
  /** Up to the step that failed. */
  readonly sequence: Sequence;
  readonly error: Error | null;
  readonly transcript: Transcript;
}

/** Takes a new team through a year, at whose end no key is stuck and every event has taken effect. */
export async function play(plan: Plan, releases: Pick<Releases, 'modules'>): Promise<Played> {
  const [steps, transcript] = [[] as Taken[], new Transcript()];
  const played = { sequence: { beginning: plan.beginning, steps }, transcript };
  await using team = new Team(plan.beginning, releases, transcript);
  try {
    await team.begin();
    for (let step = plan.next(team, steps); step !== null; step = plan.next(team, steps)) {
      const [name, ...args] = step;
      steps.push(step);
      transcript.note(`== ${formatStep(step)}`);
      await stepNamed(name).run(team, ...args);
      await team.settle();
    }
    transcript.note('== the end of the year');
    for (const environment of team.environments)
      if (environment.stuckKeys.size > 0) await freeKeys(team, environment);
    await team.settle();
    return { ...played, error: null };
  } catch (error) {
    return { ...played, error: error as Error };
  }
}

/** Leaves out one step after the other, the latest first, as long as the rest fails in the same way. */
export async function shorten(failed: Played, releases: Pick<Releases, 'modules'>): Promise<Played> {
  const { error } = failed;
  if (!(error instanceof Failure)) return failed;
  let shortest = failed;
  for (let index = failed.sequence.steps.length - 2; index >= 0; index -= 1) {
    const { beginning, steps } = shortest.sequence;
    if (index >= steps.length) continue;
    const isUpgrade = steps[index]?.[0] === 'upgrade-strandline';
    const plan = givenPlan({
      beginning: isUpgrade ? { ...beginning, release: 'current' } : beginning,
      steps: steps.toSpliced(index, 1),
    });
    const played = await play(plan, releases);
    if (played.error instanceof Failure && played.error.kind === error.kind) shortest = played;
  }
  return shortest;
}
