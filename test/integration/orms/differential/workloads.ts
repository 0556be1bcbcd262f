import { Random } from '@strandline/test-kit';

/*
 * Generates effects whose result without sharing does not depend on timing:
 *
 * - A key appends only to its own list, and the updates of rows that several keys share are additions.
 * - An effect updates at most one hot row, so two effects never deadlock. Two shared transactions do.
 * - No effect inserts. After a rollback to a savepoint, MySQL keeps a gap lock for each undone insert, and those could deadlock.
 */

export type Write =
  | { readonly kind: 'append'; readonly text: string }
  | { readonly kind: 'add'; readonly row: string; readonly amount: number }
  | { readonly kind: 'slow statement'; readonly milliseconds: number };

/**
 * - `savepoint`: the statements `SAVEPOINT` and `ROLLBACK TO`.
 * - `nested`: the ORM's nested transaction. A client that lacks one of these two uses the other.
 * - `server`: on Postgres a DO block with an exception handler. On MySQL a bare `catch`, since the server undoes a failed statement.
 */
export type Catcher = 'savepoint' | 'nested' | 'server';

/** Swallows the error of a step, whatever it is. */
export interface Caught {
  readonly kind: 'caught';
  readonly by: Catcher;
  readonly steps: readonly (Write | Caught)[];
  readonly ending: 'success' | 'throw' | 'bad statement';
}

export type Step =
  | Write
  | Caught
  | { readonly kind: 'slow effect'; readonly milliseconds: number }
  /** In the effect's first run, a transaction of the application locks the row, and commits after this time. */
  | { readonly kind: 'held'; readonly row: string; readonly milliseconds: number }
  | { readonly kind: 'hook'; readonly name: string; readonly throws: boolean }
  | { readonly kind: 'fail'; readonly when: Failure };

export type Failure = 'first run' | 'first attempt' | 'always' | 'permanently' | 'bad statement';

export interface Program {
  readonly id: string;
  readonly key: string;
  /** The key's previous event. */
  readonly after: string | null;
  readonly steps: readonly Step[];
}

export interface Workload {
  readonly programs: readonly Program[];
  /** Whether several shared transactions should run at once. */
  readonly isParallel: boolean;
}

export const HOT_ROWS = ['hot0', 'hot1', 'hot2'];
export const HELD_ROW = 'held';
export const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

const CATCHERS: readonly Catcher[] = ['savepoint', 'nested', 'server'];
const FINAL_FAILURES: readonly Failure[] = ['always', 'permanently', 'bad statement'];

/** Draws the steps of one effect. */
class Draw {
  readonly #hotRow: string;
  #count = 0;

  constructor(
    readonly random: Random,
    readonly id: string,
  ) {
    this.#hotRow = random.pick(HOT_ROWS);
  }

  append(): Write {
    return { kind: 'append', text: this.#name() };
  }

  add(row = this.#hotRow): Write {
    return { kind: 'add', row, amount: this.random.between(1, 1_000) };
  }

  hook(throws: boolean): Step {
    return { kind: 'hook', name: this.#name(), throws };
  }

  /** A block that keeps its writes unless one of them fails. */
  around(write: Write, by = this.random.pick(CATCHERS)): Caught {
    return { kind: 'caught', by, steps: [this.append(), write], ending: 'success' };
  }

  caught(depth = 0): Caught {
    const by = this.random.pick(CATCHERS);
    const steps = this.some(1, 2, () =>
      depth < 2 && this.random.chance(0.3) ? this.caught(depth + 1) : this.#write(),
    );
    return { kind: 'caught', by, steps, ending: this.random.pick(['success', 'throw', 'bad statement']) };
  }

  /** Steps that neither fail the effect nor take long. */
  ordinary(): Step[] {
    const steps = { write: () => this.#write(), caught: () => this.caught(), hook: () => this.hook(false) };
    return this.some(0, 2, () => steps[this.random.weighted({ write: 2, caught: 2, hook: 1 })]());
  }

  some<T>(least: number, most: number, draw: () => T): T[] {
    return Array.from({ length: this.random.between(least, most) }, draw);
  }

  #write(): Write {
    return this.random.chance(0.5) ? this.append() : this.add();
  }

  #name(): string {
    return `${this.id}.${String((this.#count += 1))}`;
  }
}

/**
 * A conflict or a slow effect makes the inbox share less for some time, so each hazard has a workload of its own. `a2` is the second
 * effect of the first shared transaction, and has the hazard whatever the seed.
 */
interface Profile {
  readonly keys: number;
  readonly eventsPerKey: number;
  readonly isParallel?: true;
  /** The steps that an effect has after its ordinary ones. If `isParallel` they come first, to be the ones that wait for the lock. */
  hazards(draw: Draw, isPlanted: boolean): Step[];
}

const heldRow = (by: Catcher | null): Profile => ({
  keys: 2,
  eventsPerKey: 4,
  hazards(draw, isPlanted) {
    if (!isPlanted) return [];
    const held: Step = { kind: 'held', row: HELD_ROW, milliseconds: draw.random.between(300, 600) };
    return [held, by === null ? draw.add(HELD_ROW) : draw.around(draw.add(HELD_ROW), by), draw.append()];
  },
});

const hotRows = (by: readonly Catcher[] | null): Profile => ({
  keys: 6,
  eventsPerKey: 5,
  isParallel: true,
  hazards: (draw) => [
    by === null ? draw.add() : draw.around(draw.add(), draw.random.pick(by)),
    draw.append(),
  ],
});

export const PROFILES = {
  'failing effects': {
    keys: 5,
    eventsPerKey: 6,
    hazards(draw, isPlanted) {
      const { random } = draw;
      const hook = draw.hook(false);
      if (isPlanted || random.chance(0.15))
        return [hook, { kind: 'fail', when: random.pick(['first run', 'first attempt']) }];
      return draw.id === 'b4' || random.chance(0.05)
        ? [hook, { kind: 'fail', when: random.pick(FINAL_FAILURES) }]
        : [hook];
    },
  },
  'hooks that throw': {
    keys: 3,
    eventsPerKey: 4,
    // It is the effect's last hook, because some ORMs skip the later ones of the same effect without sharing too.
    hazards: (draw, isPlanted) => [draw.hook(isPlanted || draw.random.chance(0.15))],
  },
  'slow statements and effects': {
    keys: 3,
    eventsPerKey: 4,
    hazards(draw, isPlanted) {
      const { random } = draw;
      // Beyond the lock timeout of a shared transaction, and together beyond the time in which it begins effects.
      const milliseconds = random.between(260, 320);
      if (isPlanted) return [draw.around({ kind: 'slow statement', milliseconds })];
      if (draw.id === 'a3') return [{ kind: 'slow effect', milliseconds }];
      const kind = random.pick(['slow statement', 'slow effect'] as const);
      return random.chance(0.3) ? [{ kind, milliseconds: random.between(5, 40) }] : [];
    },
  },
  'hot rows': hotRows(null),
  'hot rows in a savepoint or nested transaction': hotRows(['savepoint', 'nested']),
  'hot rows whose errors are swallowed without a savepoint': hotRows(['server']),
  'a held row': heldRow(null),
  'a held row in a savepoint': heldRow('savepoint'),
  'a held row in a nested transaction': heldRow('nested'),
  'a held row in a DO block': heldRow('server'),
} satisfies Record<string, Profile>;

export type ProfileName = keyof typeof PROFILES;

export function generate(name: ProfileName, seed: number): Workload {
  const profile: Profile = PROFILES[name];
  const random = new Random(seed + 1_000_003 * Object.keys(PROFILES).indexOf(name));
  const programs: Program[] = [];
  for (let n = 1; n <= profile.eventsPerKey; n += 1)
    for (const key of KEYS.slice(0, profile.keys)) {
      const id = `${key}${String(n)}`;
      const draw = new Draw(random.branch(), id);
      const parts = [draw.ordinary(), profile.hazards(draw, id === 'a2')];
      // `a1` does nothing else, so that `a2` follows it in one transaction.
      const more = id === 'a1' ? [] : (profile.isParallel ? parts.reverse() : parts).flat();
      const after = n === 1 ? null : `${key}${String(n - 1)}`;
      programs.push({ id, key, after, steps: [{ kind: 'append', text: id }, ...more] });
    }
  return { programs, isParallel: profile.isParallel ?? false };
}

/** The first event of each key that can never succeed. */
export function plannedFailures({ programs }: Workload): string[] {
  const isFinal = (step: Step): boolean => step.kind === 'fail' && FINAL_FAILURES.includes(step.when);
  return KEYS.flatMap((key) => programs.find((one) => one.key === key && one.steps.some(isFinal))?.id ?? []);
}

const undone = (by: Catcher, ...steps: Caught[]): Caught => ({ kind: 'caught', by, steps, ending: 'throw' });

/** The first effect leaves a savepoint behind. In the third, Sequelize ends the outer block by the name of the inner one's savepoint. */
export const NESTED_SAVEPOINTS: Workload = {
  isParallel: false,
  programs: [[undone('nested')], [], [undone('nested', undone('savepoint', undone('nested')))]].map(
    (blocks, n) => {
      const id = `a${String(n + 1)}`;
      return {
        id,
        key: 'a',
        after: n === 0 ? null : `a${String(n)}`,
        steps: [{ kind: 'append', text: id }, ...blocks],
      };
    },
  ),
};
