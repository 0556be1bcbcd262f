import { Random } from '@strandline/test-kit/random';

/**
 * `flaky` fails until an operator retries. `poison` always fails, so it has to be skipped. `unreadable` and `keyless` are
 * undeliverable until the operator corrects the row, or the mapping if rows are deleted, and retries.
 */
export type Fate = 'ok' | 'flaky' | 'poison' | 'unreadable' | 'keyless';

export interface PlannedRow {
  readonly key: string;
  readonly fate: Fate;
}

/**
 * A fault of the infrastructure. `lag` is the age of the state that comes back, and `down` is how long before the fault
 * the pipeline's process is killed and kept down. Both are milliseconds.
 */
export type Fault = { readonly down: number } & (
  | { readonly kind: 'crash' | 'lose offsets' | 'lose log' | 'move' | 'reuse ids' | 'end neighbour' }
  /** In a prepared failover, streams read only what the standby has. A purge keeps the log of the last `lag`. */
  | {
      readonly kind: 'prepared failover' | 'failover' | 'restore store' | 'restore offsets' | 'purge log';
      readonly lag: number;
    }
  /**
   * Failovers that lose no commit, and in which the source notices nothing. After the first, the log omits the unread commits of
   * the last `lag`. After the second, every commit has a position that is later by `commits`, or earlier.
   */
  | { readonly kind: 'omit commits'; readonly lag: number }
  | { readonly kind: 'shift positions'; readonly commits: number }
);

/** A command of the operator. With `killAfter`, its process is killed after so many milliseconds. */
export type Command =
  | {
      readonly kind:
        | 'verify'
        | 'prune'
        | 'reformat'
        | 'retry'
        | 'skip'
        | 'switch history'
        | 'offset forward'
        | 'offset back';
    }
  | { readonly kind: 'repair'; readonly killAfter: number | null }
  | { readonly kind: 'hold'; readonly key: string; readonly lasts: number }
  | EraseCommand
  | ReplayCommand;

export interface EraseCommand {
  readonly kind: 'erase';
  readonly key: string;
  /** `granted`: the command deletes the rows. Otherwise an administrator runs its statement after so many milliseconds, or never. */
  readonly deletion: 'granted' | 'never' | number;
  readonly killAfter: number | null;
}

export interface ReplayCommand {
  readonly kind: 'replay';
  readonly from: 'earliest' | 'middle';
  readonly key: string | null;
  readonly option: 'none' | 'allowIncomplete' | 'fromTable';
  readonly killAfter: number | null;
}

/** `at` is milliseconds after the first start. */
export type Scheduled<Step> = Step & { readonly at: number };

export interface Commit {
  readonly rows: readonly PlannedRow[];
  /** The transaction takes its id and time so many milliseconds before it commits. */
  readonly open?: number;
  /**
   * The application has chosen the value of its only row's `orderedBy` column before the first event of the schedule, outside any
   * transaction. An ORM does that when it takes ids in blocks, or sends its own clock.
   */
  readonly isOld?: true;
}

/** A recovery schedule as plain data. */
export interface RecoveryScenario {
  readonly seed: number;
  readonly setup: Setup;
  readonly commits: readonly Scheduled<Commit>[];
  readonly faults: readonly Scheduled<Fault>[];
  readonly commands: readonly Scheduled<Command>[];
  /** The source cannot tell whether a process holds its lock. */
  readonly hidesLock?: true;
  /** The history keeps outcomes and stories, as the SQL store does. Its further writes would change every earlier schedule. */
  readonly hasStories?: true;
}

export interface Setup {
  /** A slot releases the log when it is confirmed; a binlog stays until it is purged. */
  readonly log: 'slot' | 'binlog';
  /** The SQL store is in the source database: its writes advance the log, and a failover takes them back. */
  readonly sharedStore: boolean;
  readonly stateTables: boolean;
  /** Whether it is on at the first start. */
  readonly history: boolean;
  readonly payloads: boolean;
  /** The history's retention is shorter than the schedule. */
  readonly expires: boolean;
  /** The application deletes each row as soon as it has committed. */
  readonly deletesRows: boolean;
  /** All rows have one payload, so that only key and type tell two rows with one id apart. */
  readonly samePayloads: boolean;
  /** With `samePayloads`, only the key tells two rows with one id apart. Their types differ only if they have one key too. */
  readonly sameTypes?: boolean;
  /** Ids expire without their keys, as before 0.6.0. */
  readonly forgetsKeys?: boolean;
  /** Rows in the table before the first start. */
  readonly oldRows: number;
  readonly onFailure: 'park' | 'skip';
  /** A key with two events in memory overflows to the dead-letter table. */
  readonly overflows: boolean;
  readonly onReplayStart: boolean;
  readonly onGap: 'stop' | 'repair';
  /** A second process of the pipeline stands by. */
  readonly standby: boolean;
  /** A second pipeline reads the outbox, with the same SQL store and an offset store of its own. */
  readonly neighbour: boolean;
  /** The share of store calls that are lost, or applied without a reply. */
  readonly failingCalls: number;
  /** Milliseconds that a handler call takes at most. */
  readonly slowest: number;
  /**
   * The server guarantees nothing about a failover, so its log is checked against the table. The schedule begins some seconds
   * after the first rows were delivered.
   */
  readonly checks: boolean;
  /** The source offers its server with its claim, as the built-in ones do. An adapter need not. */
  readonly offersServer?: boolean;
  /**
   * The table stamps its rows with their transactions. With `wrapped`, some old rows always look recent. With `attached`, the rows
   * that the log omits look old.
   */
  readonly horizon?: 'plain' | 'wrapped' | 'attached';
  /** The column by which the table sorts its rows. */
  readonly orderedBy: 'id' | 'created_at';
}

/** The values that a minimized scenario has unless its failure needs another. */
export const PLAIN_SETUP: Omit<Setup, 'log'> = {
  sharedStore: false,
  stateTables: false,
  history: true,
  payloads: false,
  expires: false,
  deletesRows: false,
  samePayloads: false,
  oldRows: 0,
  onFailure: 'park',
  overflows: false,
  onReplayStart: false,
  onGap: 'stop',
  standby: false,
  neighbour: false,
  failingCalls: 0,
  slowest: 2,
  checks: false,
  orderedBy: 'id',
};

export const KEYS: readonly string[] = ['a', 'b', 'c'];

/** Milliseconds for which a history that `expires` keeps an event. */
export const SHORT_RETENTION = 1_500;

/** Milliseconds in which the schedule's steps happen. */
const SPAN = 4_000;

export function recoveryScenarioOf(seed: number): RecoveryScenario {
  const random = new Random(seed ^ 0x7ec0);
  const gaps = new Random(seed ^ 0x6a95);
  const checks = new Random(seed ^ 0xc4ec);
  const values = new Random(seed ^ 0x01d5);
  const setup: Setup = {
    ...drawSetup(random, gaps),
    overflows: new Random(seed ^ 0x0f10).chance(0.15),
    checks: checks.chance(0.3),
    offersServer: new Random(seed ^ 0x0ffe).chance(0.5),
    orderedBy: values.pick(['id', 'id', 'created_at']),
  };
  const faults = times(random.pick([0, 1, 1, 1, 2, 2, 3, 4]), () => drawFault(random, setup));
  if (setup.onGap === 'repair') faults.push(...drawLostLogs(gaps, faults));
  const commands = times(random.between(0, 4), () => ({
    at: random.between(0, SPAN),
    ...drawCommand(random),
  }));
  const migration = new Random(seed ^ 0x150b);
  if (migration.chance(0.1)) {
    const at = migration.between(SPAN / 4, SPAN);
    // A store that goes back in time loses the acceptance, so the operator repeats it.
    const again = faults.filter((fault) => 'lag' in fault && fault.at >= at).map((fault) => fault.at + 100);
    commands.push(...[at, ...again].map((time) => ({ at: time, kind: 'reformat' }) as const));
  }
  const failing = random.pick([0, 0.1, 0.3]);
  const damage = new Random(seed ^ 0x0bad);
  const undeliverable = damage.pick([0, 0, 0, 0, 0.3]);
  const commits = times(random.between(2, 12), () => ({
    at: drawCommitTime(random, faults),
    rows: times(random.pick([1, 1, 2, 3]), (): PlannedRow => {
      const fate = random.chance(failing) ? random.pick<Fate>(['flaky', 'flaky', 'poison']) : 'ok';
      const isDamaged = damage.chance(undeliverable);
      return {
        key: random.pick(KEYS),
        fate: isDamaged ? damage.pick<Fate>(['unreadable', 'keyless']) : fate,
      };
    }),
  }));
  const purge = drawPurge(new Random(seed ^ 0x9e26));
  const scenario = {
    seed,
    setup,
    commits: inOrder([...commits, ...purge.commits]),
    faults: inOrder([...faults, ...purge.faults]),
    commands: inOrder([...commands, ...purge.commands]),
  };
  const drawn = withOldValues(values, setup.checks ? withChecks(checks, scenario) : scenario);
  const checked = withHorizon(new Random(seed ^ 0x4021), withExpiredIds(new Random(seed ^ 0xe1d5), drawn));
  return withRestoredMove(new Random(seed ^ 0x30fe), withErasures(new Random(seed ^ 0xe2a5), checked));
}

/** The offset store is backed up around a move of the offset, and restored later. Or it is lost just before the move. */
function withRestoredMove(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  const move = scenario.commands.find(({ kind }) => kind === 'offset forward' || kind === 'offset back');
  if (move === undefined || !random.chance(0.3)) return scenario;
  const [backedUpAt, lag] = [move.at + random.between(100, 400), random.between(300, 2_500)];
  const fault: Scheduled<Fault> = random.chance(0.75)
    ? { at: backedUpAt + lag, kind: 'restore offsets', down: 50, lag }
    : { at: move.at + 100, kind: 'lose offsets', down: 0 };
  return { ...scenario, faults: inOrder([...scenario.faults, fault]) };
}

/** Often adds a lost log that the owner may repair by itself, with rows on both sides of it. */
function withHorizon(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  const { commits, faults } = scenario;
  if (!random.chance(scenario.setup.sharedStore ? 0.6 : 0.2)) return scenario;
  const setup = { ...scenario.setup, horizon: random.pick(['plain', 'wrapped', 'attached'] as const) };
  if (random.chance(0.5)) return { ...scenario, setup };
  const [at, down] = [random.between(SPAN / 2, SPAN), random.pick([0, 100, 400])];
  const around = times(random.between(2, 6), (): Scheduled<Commit> => ({
    at: random.chance(0.4) ? random.between(0, 200) : at - random.between(0, 600),
    rows: [{ key: random.pick(KEYS), fate: 'ok' }],
  }));
  return {
    ...scenario,
    setup: { ...setup, onGap: 'repair' },
    commits: inOrder([...commits, ...around]),
    faults: inOrder([...faults, { at, kind: 'lose log', down }]),
  };
}

/** Erasures at any time, each often followed by something that could bring its events back, or take them for lost. */
function withErasures(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  if (!scenario.setup.history || !random.chance(0.3)) return scenario;
  const [commits, faults, commands] = [[...scenario.commits], [...scenario.faults], [...scenario.commands]];
  for (let left = random.pick([1, 1, 2]); left > 0; left -= 1) {
    const [at, key] = [random.between(300, SPAN), random.pick(KEYS)];
    const deletion = random.pick<EraseCommand['deletion']>(['granted', 'granted', 'never', 100, 2_000]);
    commands.push({
      at,
      kind: 'erase',
      key,
      deletion,
      killAfter: random.chance(0.3) ? random.between(50, 400) : null,
    });
    const rows = (): PlannedRow[] => [key, random.pick(KEYS)].map((one) => ({ key: one, fate: 'ok' }));
    commits.push(
      { at: at - random.between(0, 300), rows: rows() },
      { at: at + random.between(0, 1_500), rows: rows() },
    );
    const later = at + random.between(300, 1_200);
    const next = random.pick(['offset back', 'lose log', 'reuse ids', 'crash', null] as const);
    if (next === 'offset back') commands.push({ at: later, kind: next });
    else if (next !== null) faults.push({ at: later, kind: next, down: random.pick([0, 200]) });
  }
  // A truncation hides a failover that only the table can reveal.
  const isHidden = faults.some(({ kind }) => kind === 'omit commits' || kind === 'shift positions');
  const possible = faults.filter(({ kind }) => !isHidden || kind !== 'reuse ids');
  return { ...scenario, commits: inOrder(commits), faults: inOrder(possible), commands: inOrder(commands) };
}

/** After the first events have expired, rows of other keys take their ids, and the pipeline misses them. */
function withExpiredIds(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  const { setup, commits, faults, commands } = scenario;
  if (!setup.expires || setup.checks) return scenario;
  if (random.chance(0.5)) return { ...scenario, setup: { ...setup, forgetsKeys: random.chance(0.5) } };
  const at = SPAN + random.pick([0, SHORT_RETENTION, 2 * SHORT_RETENTION]);
  const rows = times(random.between(1, 30), (): PlannedRow => ({
    key: random.pick([...KEYS, 'v']),
    fate: 'ok',
  }));
  const later = times(random.between(0, 2), () => ({
    at: at + random.between(100, 3_000),
    ...drawCommand(random),
  }));
  return {
    ...scenario,
    setup: { ...setup, samePayloads: true, sameTypes: true },
    commits: inOrder([...commits, { at: at + 50, rows }]),
    faults: inOrder([
      ...faults,
      { at, kind: 'reuse ids', down: 0 },
      { at: at + 100, kind: random.pick(['lose log', 'lose log', 'move', 'crash']), down: 150 },
    ]),
    commands: inOrder([...commands, ...later]),
  };
}

/** Adds rows whose id or time is older than that of every delivered row, where a fault is most likely to hide them. */
function withOldValues(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  const { faults } = scenario;
  if (faults.length === 0 || random.chance(0.4)) return scenario;
  // A key of its own, because the values of one key must be in commit order.
  const rows = [{ key: 'w', fate: 'ok' } as const];
  const old = times(random.between(1, 3), (): Scheduled<Commit> => {
    const fault = random.pick(faults);
    const before = Math.max(fault.down, 'lag' in fault ? fault.lag : 0);
    return { at: Math.max(0, fault.at - random.between(0, before)), rows, isOld: true };
  });
  const next = { at: Math.max(...old.map(({ at }) => at)) + random.between(1, 600), rows };
  return { ...scenario, commits: inOrder([...scenario.commits, ...old, next]) };
}

/** Adds a transaction that is open until the log is lost, and a failover that only the table can reveal. */
function withChecks(random: Random, scenario: RecoveryScenario): RecoveryScenario {
  const { setup, commands } = scenario;
  const [commits, faults] = [[...scenario.commits], [...scenario.faults]];
  // Such a failover leaves no trace without the history and the rows.
  const isVisible =
    setup.history &&
    !setup.deletesRows &&
    !commands.some(({ kind }) => kind === 'switch history') &&
    !faults.some(({ kind }) => kind === 'reuse ids');
  if (isVisible && random.chance(0.6)) {
    const [at, down] = [random.between(700, SPAN), random.pick([0, 200, 600])];
    faults.push(
      random.chance(0.5)
        ? { at, down, kind: 'omit commits', lag: random.pick([150, 600]) }
        : { at, down, kind: 'shift positions', commits: random.pick([-20, -3, -1, 1, 3, 20]) },
    );
    const rows = (): PlannedRow[] => [{ key: random.pick(KEYS), fate: 'ok' }];
    commits.push(...times(random.between(1, 4), () => ({ at: at - random.between(0, 600), rows: rows() })));
  }
  const fault = faults.findLast(({ down }) => down > 0);
  // A key of its own, because the ids of one key must be in commit order.
  if (fault !== undefined)
    commits.push({
      at: fault.at - fault.down / 2,
      rows: [{ key: 'y', fate: 'ok' }],
      open: random.between(500, 7_000),
    });
  return { ...scenario, commits: inOrder(commits), faults: inOrder(faults) };
}

/**
 * A purge that leaves the newest part of the log, with events on both sides of the log's new start. A held key usually
 * keeps the watermark before that start, so that the offset has settled ranges across it.
 */
function drawPurge(random: Random): Pick<RecoveryScenario, 'commits' | 'faults' | 'commands'> {
  if (!random.chance(0.2)) return { commits: [], faults: [], commands: [] };
  const start = random.between(1_400, SPAN - 600);
  const lag = random.pick([60, 150, 600]);
  const commits = times(random.between(3, 6), () => ({
    at: start + random.between(-200, lag),
    rows: [{ key: random.pick(KEYS), fate: 'ok' } as const],
  }));
  const hold = { at: start - 1_400, kind: 'hold', key: random.pick(KEYS), lasts: 2_500 } as const;
  return {
    commits,
    faults: [{ at: start + lag, kind: 'purge log', lag, down: random.pick([0, 0, 50]) }],
    commands: random.chance(0.7) ? [hold] : [],
  };
}

function drawSetup(random: Random, gaps: Random): Omit<Setup, 'overflows' | 'checks' | 'orderedBy'> {
  const onGap = gaps.chance(0.35) ? 'repair' : 'stop';
  return {
    onGap,
    standby: onGap === 'repair' && gaps.chance(0.5),
    log: random.pick(['slot', 'binlog']),
    sharedStore: random.chance(0.6),
    stateTables: random.chance(0.5),
    history: random.chance(0.85),
    payloads: random.chance(0.3),
    expires: random.chance(0.25),
    deletesRows: random.chance(0.12),
    samePayloads: random.chance(0.3),
    oldRows: random.pick([0, 0, 2]),
    onFailure: random.pick(['park', 'park', 'park', 'skip']),
    onReplayStart: random.chance(0.5),
    neighbour: random.chance(0.12),
    failingCalls: random.pick([0, 0, 0.02]),
    slowest: random.pick([2, 40, 400]),
  };
}

function drawFault(random: Random, { sharedStore, neighbour }: Setup): Scheduled<Fault> {
  const kind = random.weighted<Exclude<Fault['kind'], 'purge log' | 'omit commits' | 'shift positions'>>({
    crash: 2,
    'prepared failover': 4,
    failover: 3,
    'restore store': sharedStore ? 0 : 5,
    'restore offsets': 2,
    'lose offsets': 2,
    'lose log': 4,
    move: 2,
    'reuse ids': 1,
    'end neighbour': neighbour ? 8 : 0,
  });
  const at = random.between(100, SPAN);
  const down = Math.min(at, random.pick([0, 0, 50, 600]));
  const lag = Math.min(at, random.pick([20, 150, 600, 2_000]));
  const goesBack =
    kind === 'prepared failover' ||
    kind === 'failover' ||
    kind === 'restore store' ||
    kind === 'restore offsets';
  return goesBack ? { at, kind, down, lag } : { at, kind, down };
}

/** Failovers that lose the slot, and faults during the repair that follows a lost log. */
function drawLostLogs(random: Random, faults: readonly Scheduled<Fault>[]): Scheduled<Fault>[] {
  const failovers = faults.filter(({ kind }) => kind.endsWith('failover') && random.chance(0.7));
  const [{ at, down } = { at: random.between(100, SPAN), down: random.pick([0, 100]) }] = failovers;
  const during = times(random.pick([0, 0, 1, 2]), (): Scheduled<Fault> => ({
    at: at + random.between(20, 300),
    kind: random.pick(['crash', 'crash', 'lose log', 'lose offsets']),
    down: 0,
  }));
  return [{ at, kind: 'lose log', down }, ...during];
}

function drawCommand(random: Random): Command {
  const kind = random.weighted<Exclude<Command['kind'], 'reformat' | 'erase'>>({
    verify: 3,
    repair: 1,
    replay: 3,
    prune: 3,
    retry: 2,
    skip: 2,
    hold: 2,
    'switch history': 1.5,
    'offset forward': 1.5,
    'offset back': 1,
  });
  const killAfter = random.chance(0.3) ? random.between(5, 200) : null;
  if (kind === 'repair') return { kind, killAfter };
  if (kind === 'hold') return { kind, key: random.pick(KEYS), lasts: random.pick([300, 2_500]) };
  if (kind !== 'replay') return { kind };
  return {
    kind,
    from: random.pick(['earliest', 'earliest', 'middle']),
    key: random.chance(0.3) ? random.pick(KEYS) : null,
    option: random.pick(['none', 'none', 'allowIncomplete', 'fromTable']),
    killAfter,
  };
}

/** Half of the commits are close to a fault, where the log and the stores are most likely to disagree. */
function drawCommitTime(random: Random, faults: readonly Scheduled<Fault>[]): number {
  if (faults.length === 0 || random.chance(0.5)) return random.between(0, SPAN);
  const fault = random.pick(faults);
  const before = 'lag' in fault && random.chance(0.6) ? fault.lag : fault.down;
  return Math.max(0, fault.at - before + random.between(-60, 60));
}

function times<T>(count: number, draw: () => T): T[] {
  return Array.from({ length: count }, draw);
}

function inOrder<T extends { readonly at: number }>(steps: readonly T[]): T[] {
  return steps.toSorted((a, b) => a.at - b.at);
}
