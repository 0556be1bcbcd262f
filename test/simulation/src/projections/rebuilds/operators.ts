import { Random } from '@strandline/test-kit/random';
import { KEYS, type Scheduled } from '../../recovery/scenario.js';
import {
  drawInterruption,
  drawSelection,
  inOrder,
  type Command,
  type Interruption,
  type RebuildScenario,
  type Step,
} from './scenario.js';

/** Milliseconds by which `withLateEvents` postpones the commands. */
const LATER = 9_000;

/**
 * The same schedule with operators who make a plan before they act, change their request, and abandon runs, also those of another
 * operator. Events commit between a plan and its run.
 */
export function withOperators(scenario: RebuildScenario): RebuildScenario {
  const random = new Random(scenario.seed ^ 0x0be7);
  const steps = scenario.steps.map((step) =>
    'selection' in step ? { ...varied(step, random), at: step.at } : step,
  );
  const commands = steps.filter((step) => 'selection' in step);
  const abandons = commands
    .filter(() => random.chance(0.25))
    .map(({ at, name, planAhead = 0 }): Scheduled<Step> => {
      return { at: at + planAhead + random.between(0, 2_500), kind: 'abandon', name };
    });
  const commits = commands.flatMap(({ at, planAhead = 0 }) =>
    [planAhead, planAhead + 5_000].map((within) => ({
      at: at + random.between(0, within),
      rows: [{ key: random.pick(KEYS), fate: 'ok' } as const],
    })),
  );
  return {
    ...scenario,
    killsRelease: random.chance(0.3),
    commits: inOrder([...scenario.commits, ...commits]),
    steps: inOrder([...steps, ...abandons]),
  };
}

function varied(command: Command, random: Random): Command {
  const interruption = command.interruption ?? (random.chance(0.5) ? drawInterruption(random) : null);
  return {
    ...command,
    ...(command.selection === 'all' && random.chance(0.3) && { selection: 'changed' }),
    ...(command.kind === 'replay' && random.chance(0.5) && { partial: 'from', allowIncomplete: true }),
    ...(random.chance(0.6) && { planAhead: random.pick([0, 800, 3_000]) }),
    answer: random.pick(['first', 'later', 'not'] as const),
    interruption: interruption && {
      ...interruption,
      ...(random.chance(0.3) && { by: random.pick(['hook', 'release'] as const) }),
      next: drawNext(random) ?? interruption.next,
    },
  };
}

function drawNext(random: Random): Interruption['next'] | null {
  const next = random.weighted({ same: 2, abandon: 3, 'abandon and repeat': 1, other: 4 });
  if (next !== 'other') return next === 'same' ? null : next;
  return {
    selection: drawSelection(random),
    restart: random.chance(0.5),
    isReplay: random.chance(0.2),
    ...(random.chance(0.4) && { handler: random.pick(['live', 'named'] as const) }),
  };
}

/**
 * The same schedule with events that commit early and are handled seconds later, because they are parked or held, or the owner is
 * down. The rebuilds come last, and take the keys that have changed since a time in between.
 */
export function withLateEvents(scenario: RebuildScenario): RebuildScenario {
  const random = new Random(scenario.seed ^ 0x1a7e);
  const since = random.between(4_500, 7_000);
  const end = (): number => since + random.between(-500, 3_000);
  const causes = KEYS.flatMap((key): Scheduled<Step>[] => {
    const cause = random.weighted({ hold: 3, down: 1, none: 3 });
    const at = random.between(0, 1_500);
    if (cause === 'hold') return [{ at, kind: 'hold', key, lasts: end() - at }];
    return cause === 'down' ? [{ at: at + 1_000, kind: 'crash', down: end() - at - 1_000 }] : [];
  });
  const healed = end();
  const mends: Scheduled<Step>[] = [
    { at: healed, kind: 'heal' },
    { at: healed + 1, kind: 'retry' },
  ];
  const steps = scenario.steps.map((step): Scheduled<Step> => {
    if (!('selection' in step)) return { ...step, at: Math.max(0, step.at) * 2 };
    return { ...step, at: step.at + LATER, ...(random.chance(0.8) && { selection: { since } }) };
  });
  const commits = scenario.commits.map(({ at, rows }) => ({
    at: random.chance(0.9) ? at / 3 : at + LATER / 2,
    rows: rows.map((row) =>
      row.fate === 'ok' && random.chance(0.1) ? { ...row, fate: 'flaky' as const } : row,
    ),
  }));
  return { ...scenario, commits: inOrder(commits), steps: inOrder([...steps, ...causes, ...mends]) };
}
