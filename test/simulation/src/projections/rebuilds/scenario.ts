import { Random } from '@strandline/test-kit/random';
import {
  KEYS,
  PLAIN_SETUP,
  type Fate,
  type PlannedRow,
  type RecoveryScenario,
  type Scheduled,
} from '../../recovery/scenario.js';

/** `changed` are the keys with events after the last bookmark, or all keys if there is none. `since` is a time of the schedule. */
export type Selection =
  | 'all'
  | 'changed'
  | { readonly key: string }
  | { readonly keys: readonly string[] }
  | { readonly since: number };

/** Another request under the same name. A replay is for a part of the events, which the operator allows. */
export interface OtherRequest {
  readonly selection: Selection;
  readonly restart?: boolean;
  readonly isReplay?: boolean;
  readonly handler?: Command['handler'];
}

/**
 * What ends the first attempt at a command: SIGKILL, Ctrl-C, a handler that fails for one event, a hook that clears and fails, or
 * a second operator who releases its keys.
 */
export interface Interruption {
  readonly by: 'kill' | 'stop' | 'failure' | 'hook' | 'release';
  /** Calls of the hook and the handler that begin before it. */
  readonly calls: number;
  /** Milliseconds after the last of those, or after the start. */
  readonly delay: number;
  /** Milliseconds until the operator reacts. */
  readonly pause: number;
  /** `leave` gives the owner time to finish it. After `abandon`, the keys wait for the end of the schedule. */
  readonly next: 'repeat' | 'restart' | 'leave' | 'abandon' | 'abandon and repeat' | OtherRequest;
  /** The pause stands for days, in which every lease runs out. */
  readonly isLong?: boolean;
}

export interface Command {
  /** The config has `onReplayStart`, so a replay is refused. After that of a whole range, the operator runs the printed rebuild. */
  readonly kind: 'rebuild' | 'replay';
  /** Its `as`. */
  readonly name: string;
  readonly selection: Selection;
  readonly handler: 'live' | 'named';
  /** For a replay: the option that leaves out events. */
  readonly partial: 'from' | 'to' | 'type' | null;
  /** A partial replay then runs. */
  readonly allowIncomplete?: boolean;
  /** Set if a dry run precedes each attempt: the milliseconds between the first plan and its run. */
  readonly planAhead?: number;
  /** To the question whether an unfinished run with other options should finish. Default `first`. */
  readonly answer?: 'first' | 'later' | 'not';
  readonly interruption: Interruption | null;
}

/**
 * `lose log` drops the slot or purges the whole binlog, and `purge log` keeps its last `lag` milliseconds. The standby of a
 * `failover` lacks the commits of that time. The owner is down for the last `down` milliseconds.
 */
export interface LogFault {
  readonly kind: 'lose log' | 'purge log' | 'failover' | 'failover without log';
  readonly lag: number;
  readonly down: number;
}

export type Step =
  /** `heal` mends the handler and the rows, and leaves the dead letters parked. */
  | { readonly kind: 'heal' | 'retry' | 'bookmark' | 'prune' }
  | { readonly kind: 'crash' | 'stop'; readonly down: number }
  | { readonly kind: 'skip' | 'discard'; readonly key: string | null }
  | { readonly kind: 'hold'; readonly key: string; readonly lasts: number }
  /** A second operator releases the holds of this run, even while it is running. */
  | { readonly kind: 'abandon'; readonly name: string }
  | LogFault
  | Command;

export interface Handlers {
  readonly inbox: 'none' | 'unnamed' | 'named';
  readonly batch: 'none' | 'key' | 'across';
  /** A batch reports a failed event with `ctx.fail`. Otherwise it throws, and applies nothing. */
  readonly reportsFailures: boolean;
  /** They have `shareTransactions`. */
  readonly share?: boolean;
  /** They are routes: a rebuild checks its events first, and a new owner retries the parked keys. */
  readonly areRoutes?: boolean;
}

export interface RebuildScenario extends RecoveryScenario {
  readonly handlers: Handlers;
  readonly steps: readonly Scheduled<Step>[];
  /** The first command that abandons a run is killed once it has released the keys, so the run's progress stays. */
  readonly killsRelease?: boolean;
  /** The run's report has expired by then, as after a stall, so the command releases the keys without waiting for the run. */
  readonly missesRun?: boolean;
  /** Set if the owner prunes: the milliseconds between its rounds. */
  readonly pruneEvery?: number;
  /** Milliseconds that the check before a deletion takes, and then the deletion. */
  readonly pruneDelay?: number;
  /** In milliseconds: the owner's `commitInterval`, and how long the offset store takes for its commits. Commands keep the default. */
  readonly slowCommits?: { readonly interval: number; readonly delay: number };
}

/** Milliseconds in which the steps happen. */
const SPAN = 6_000;

export function rebuildScenarioOf(seed: number): RebuildScenario {
  const random = new Random(seed ^ 0x4eb1d);
  const setup = {
    ...PLAIN_SETUP,
    log: random.pick(['slot', 'binlog'] as const),
    stateTables: random.chance(0.5),
    payloads: random.chance(0.3),
    expires: random.chance(0.15),
    slowest: random.pick([2, 40, 400]),
  };
  const handlers: Handlers = {
    inbox: random.pick(['none', 'none', 'unnamed', 'named'] as const),
    batch: random.pick(['none', 'none', 'key', 'across'] as const),
    reportsFailures: random.chance(0.5),
  };
  const failing = random.pick([0, 0.1, 0.25]);
  const fates: Fate[] = ['flaky', 'flaky', 'poison'];
  if (random.chance(0.3)) fates.push('keyless', 'keyless', 'unreadable');
  const drawRow = (): PlannedRow => ({
    key: random.pick(KEYS),
    fate: random.chance(failing) ? random.pick(fates) : 'ok',
  });
  const commits = Array.from({ length: random.between(3, 12) }, () => ({
    at: random.between(0, SPAN),
    rows: Array.from({ length: random.pick([1, 1, 2, 3]) }, drawRow),
  }));
  const commands = Array.from({ length: random.between(1, 3) }, (_, index) => ({
    at: random.between(SPAN / 6, SPAN),
    ...drawCommand(random, `job-${String(index + 1)}`),
  }));
  // Half of the other steps happen around a command.
  const steps = Array.from({ length: random.between(1, 7) }, () => ({
    at: random.chance(0.5) ? random.between(0, SPAN) : random.pick(commands).at + random.between(-500, 2_000),
    ...drawStep(random),
  }));
  return {
    seed,
    setup,
    handlers,
    commits: inOrder(commits),
    faults: [],
    commands: [],
    steps: inOrder([...commands, ...steps]),
  };
}

/** The same schedule with lost logs, or with pruning, or with both. Most of them strike while a command runs. */
export function withLosses(scenario: RebuildScenario): RebuildScenario {
  const random = new Random(scenario.seed ^ 0x1055);
  const kind = random.weighted({ log: 3, prune: 2, both: 1 });
  const starts = scenario.steps.filter((step) => 'selection' in step).map(({ at }) => at);
  const duringCommand = (): number => random.pick(starts) + random.between(-300, random.pick([300, 3_000]));
  const faults = Array.from({ length: kind === 'prune' ? 0 : random.pick([1, 1, 2]) }, () => ({
    at: duringCommand(),
    kind: random.pick(['lose log', 'lose log', 'purge log', 'failover', 'failover without log'] as const),
    lag: random.pick([0, 0, 150, 600]),
    down: random.pick([0, 300, 600]),
  }));
  const commits = faults.flatMap(({ at }) =>
    Array.from({ length: random.between(1, 4) }, () => ({
      at: at + random.between(-600, 200),
      rows: [{ key: random.pick(KEYS), fate: random.chance(0.15) ? 'flaky' : 'ok' } as const],
    })),
  );
  const prunes = Array.from({ length: kind === 'log' ? 0 : random.between(1, 4) }, () => ({
    at: duringCommand(),
    kind: 'prune' as const,
  }));
  const steps = scenario.steps.map((step) =>
    'selection' in step && step.interruption !== null
      ? { ...step, interruption: { ...step.interruption, isLong: random.chance(0.5) } }
      : step,
  );
  return {
    ...scenario,
    setup: {
      ...scenario.setup,
      onGap: random.pick(['repair', 'stop'] as const),
      // The projections are in no database, so a store that goes back in time would leave their effects behind.
      sharedStore: faults.every(({ lag }) => lag === 0) && random.chance(0.7),
      expires: random.chance(kind === 'log' ? 0.15 : 0.8),
    },
    ...(kind !== 'log' && {
      pruneDelay: random.pick([0, 300]),
      ...(random.chance(0.3) && { pruneEvery: 1_000 }),
    }),
    commits: inOrder([...scenario.commits, ...commits]),
    steps: inOrder([...steps, ...faults, ...prunes]),
  };
}

/** The same schedule with an owner that saves its progress late, and has handled events just before each command. */
export function withSlowCommits(scenario: RebuildScenario): RebuildScenario {
  const random = new Random(scenario.seed ^ 0x510c);
  const commits = scenario.steps
    .filter((step) => 'selection' in step)
    .map(({ at }) => ({
      at: at + random.between(-600, 600),
      rows: KEYS.map((key) => ({ key, fate: 'ok' }) as const),
    }));
  return {
    ...scenario,
    slowCommits: { interval: random.pick([100, 2_000, 5_000]), delay: random.pick([0, 700, 1_500]) },
    commits: inOrder([...scenario.commits, ...commits]),
  };
}

/** The same schedule with shared transactions. Where it has no inbox, no record hides an event that the pipeline repeats. */
export function withSharedTransactions(scenario: RebuildScenario): RebuildScenario {
  return { ...scenario, handlers: { ...scenario.handlers, batch: 'none', share: true } };
}

export function withRoutes(scenario: RebuildScenario): RebuildScenario {
  return { ...scenario, handlers: { ...scenario.handlers, areRoutes: true } };
}

function drawCommand(random: Random, name: string): Command {
  const kind = random.chance(0.7) ? 'rebuild' : 'replay';
  return {
    kind,
    name,
    selection: drawSelection(random),
    handler: random.chance(0.75) ? 'live' : 'named',
    partial: kind === 'replay' && random.chance(0.25) ? random.pick(['from', 'to', 'type'] as const) : null,
    interruption: random.chance(0.55) ? drawInterruption(random) : null,
  };
}

export function drawSelection(random: Random): Selection {
  const kind = random.weighted({ all: 3, changed: 1, key: 2, keys: 2 });
  if (kind === 'key') return { key: random.pick(KEYS) };
  if (kind !== 'keys') return kind;
  const left = random.pick([...KEYS, null]);
  return { keys: KEYS.filter((key) => key !== left) };
}

export function drawInterruption(random: Random): Interruption {
  const by = random.pick(['kill', 'kill', 'stop', 'stop', 'failure'] as const);
  const calls = random.between(by === 'failure' ? 1 : 0, 6);
  const next = random.weighted({ repeat: 6, restart: 1, leave: 1, other: 2 });
  return {
    by,
    calls,
    delay: random.between(0, calls === 0 ? 2_000 : random.pick([5, 60, 600])),
    pause: random.pick([0, 500, 3_000]),
    next: next === 'other' ? { selection: drawSelection(random) } : next,
  };
}

function drawStep(random: Random): Step {
  const kind = random.weighted({
    heal: 3,
    retry: 2,
    bookmark: 1,
    crash: 2,
    stop: 2,
    skip: 1,
    discard: 1,
    hold: 2,
  });
  if (kind === 'crash' || kind === 'stop') return { kind, down: random.pick([40, 40, 1_500, 4_000]) };
  if (kind === 'skip' || kind === 'discard') return { kind, key: random.pick([...KEYS, ...KEYS, null]) };
  if (kind === 'hold') return { kind, key: random.pick(KEYS), lasts: random.between(200, 5_000) };
  return { kind };
}

export function inOrder<T>(items: readonly Scheduled<T>[]): Scheduled<T>[] {
  return items.toSorted((a, b) => a.at - b.at);
}
