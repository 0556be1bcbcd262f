import { Random } from '@strandline/test-kit/random';

/** A transaction, with the keys of the rows that it inserts. One without keys writes only other tables. */
export interface PlannedCommit {
  /** Milliseconds since the start. */
  readonly at: number;
  readonly keys: readonly string[];
  /** The group that each row names. Empty text stands for none. */
  readonly groups?: readonly string[];
}

/** A fault or an operator command. `member` is the index of a process. */
export type PlannedFault = { readonly at: number } & (
  | { readonly kind: 'kill'; readonly member: number }
  | { readonly kind: 'stop'; readonly member: number }
  | { readonly kind: 'pause'; readonly member: number; readonly lasts: number }
  | { readonly kind: 'cut'; readonly member: number; readonly lasts: number }
  | { readonly kind: 'skew'; readonly member: number; readonly by: number }
  | { readonly kind: 'offsets away' | 'letters away'; readonly lasts: number }
  /** Every handler call that starts meanwhile fails. */
  | { readonly kind: 'outage'; readonly lasts: number }
  | { readonly kind: 'group outage'; readonly group: string; readonly lasts: number }
  /** Every call of the group that starts meanwhile times out. */
  | { readonly kind: 'group hang'; readonly group: string; readonly lasts: number }
  | { readonly kind: 'retry group' | 'discard group'; readonly group: string }
  /** Every call of the group that starts meanwhile gets a 429, which asks the group to wait for `delay` ms. */
  | { readonly kind: 'throttle'; readonly group: string; readonly lasts: number; readonly delay: number }
  | { readonly kind: 'retry' | 'skip' | 'discard'; readonly key: string }
  /** An operator holds a key or pauses the pipeline for `lasts` ms. `hold here` runs in that process, the others outside. */
  | { readonly kind: 'hold'; readonly key: string; readonly lasts: number }
  | { readonly kind: 'hold here'; readonly member: number; readonly key: string; readonly lasts: number }
  | { readonly kind: 'rest'; readonly lasts: number }
  /** An operator command on the live head of a key, in that process. */
  | { readonly kind: 'try now' | 'park now' | 'skip now'; readonly member: number; readonly key: string }
);

export type FaultKind = PlannedFault['kind'];
const COMMANDS = ['hold', 'hold here', 'rest', 'try now', 'park now', 'skip now'] as const;
type CommandKind = (typeof COMMANDS)[number];

/** Whether it is an operator command for a running pipeline. */
export function isCommand({ kind }: PlannedFault): boolean {
  return (COMMANDS as readonly FaultKind[]).includes(kind);
}

/** The behaviour of the handlers, as shares of their calls. */
export interface HandlerBehaviour {
  readonly fails: number;
  /** The share of failures that are permanent. */
  readonly permanently: number;
  /** Returns or throws without a promise. */
  readonly answersAtOnce: number;
  /** Hangs until the faults are over. Some of these calls end when their signal aborts. */
  readonly hangs: number;
  readonly longest: number;
}

/** A schedule as plain data. It lists everything except the small delays, which are drawn from its seed. */
export interface Scenario {
  readonly seed: number;
  readonly keys: readonly string[];
  readonly commits: readonly PlannedCommit[];
  readonly faults: readonly PlannedFault[];
  readonly behaviour: HandlerBehaviour;
  /** The index of a row whose handler crashes the process until the faults are over. */
  readonly poison: number | null;
  /** A call that hangs until the faults are over: the index of its first row, and how many calls that row has had before. */
  readonly hanging?: { readonly row: number; readonly call: number };
  /** The number of processes. */
  readonly processes: number;
  /** After a disconnect, a `slot` is unconfirmed until the client reconnects (Postgres), and a `lock` is lost (MySQL). */
  readonly ownership: 'slot' | 'lock';
  /** Whether a transaction's end has a position of its own, or is reported as that of its last row. */
  readonly ownEnd: boolean;
  readonly options: ScenarioOptions;
  /** Whether the dead-letter store keeps checkpoints and can skip a stored event, as the SQL stores do. */
  readonly checkpoints?: boolean;
  readonly unattended?: Unattended;
  readonly batching?: Batching;
  readonly burst?: Burst;
  readonly grouping?: Grouping;
  /** By key, how its handler makes it wait until the faults are over. */
  readonly waits?: Readonly<Record<string, Wait>>;
  /** Set if the handler is an inbox with `shareTransactions`: the limits between which it keeps changing. */
  readonly sharing?: { readonly sizes: readonly number[]; readonly calls: readonly number[] };
}

/** A call takes `takes` milliseconds, and then asks for `delay` more. With `defers once`, the second call of each event succeeds. */
export interface Wait {
  readonly how: 'defers' | 'defers once' | 'is limited' | 'fails';
  readonly delay: number;
  readonly takes: number;
}

/** The limits of the option `groups`, and how the groups behave. */
export interface Grouping {
  readonly concurrency?: number;
  readonly rateLimit?: number;
  /** By group, the milliseconds that each of its calls takes. */
  readonly slow: Readonly<Record<string, number>>;
  /**
   * Set if the waits are measured. No call to a store is lost then. `overflows`: a backlog beyond the window belongs to groups
   * that wait, so it must overflow and let the others be read.
   */
  readonly timed: { readonly overflows: boolean } | null;
  /** Set if the schedule lasts minutes: the milliseconds after which a call that hangs fails, and the groups that never return. */
  readonly lasting?: { readonly timeout: number; readonly gone: readonly string[] };
}

/** What replaces the short delays and the failure policy of `options` in a burst of failing keys. */
export interface Burst {
  /** The option `retry`. */
  readonly retry: Readonly<
    Partial<Record<'attempts' | 'maxElapsed' | 'initialDelay' | 'maxDelay', number>>
  > & {
    readonly jitter?: 'none';
  };
  readonly onFailure: 'park' | 'skip' | 'halt' | undefined;
  /** Only the first event of each poison key fails, so its later events are healthy. */
  readonly onlyFirst: boolean;
}

/** Batch features beyond `options.batch`, which is the size. */
export interface Batching {
  /** Null for per-key batches. */
  readonly acrossKeys: { readonly maxBytes: number; readonly linger?: number } | null;
  /** The share of failing calls that name the failed events with `ctx.fail`. Some of them throw as well. */
  readonly reports: number;
}

/**
 * A scenario with the default attempts and failure policy, in which the pipeline must recover by itself: no operator
 * retries a key unless it has met a permanent error.
 */
export interface Unattended {
  /**
   * `outage`: nothing may be parked. `poison`: the poison keys must be, and must not hold up the others. `burst`: the poison
   * keys exceed the window, and must not hold up the others.
   */
  readonly kind: 'outage' | 'poison' | 'burst' | 'mixed';
  /** They fail with a retryable error until they are parked or halted. */
  readonly poisonKeys: readonly string[];
  /** The option `breaker.keys`. */
  readonly breakerKeys: number;
  /** The share of handler calls that are deferred or rate-limited. */
  readonly defers: number;
  readonly rateLimit?: number;
}

/** The pipeline's options. */
export interface ScenarioOptions {
  readonly concurrency: number;
  readonly batch: number;
  readonly window: number;
  readonly maxPerKey: number;
  /** `automatic` leaves the options `overflow` and `maxPerKey` unset. */
  readonly overflow: 'pause' | 'park' | 'automatic';
  readonly onFailure: 'park' | 'skip' | 'halt';
  readonly hasLetters: boolean;
  readonly schedule: boolean;
  readonly attempts: number;
  readonly initialDelay: number;
  readonly jitter: 'full' | 'none';
  readonly handlerTimeout: number;
  readonly commitInterval: number;
}

/** The size of a schedule. Most are short, so that more of them can be played. */
interface Size {
  /** Milliseconds in which transactions commit and faults strike. */
  readonly span: number;
  readonly commits: number;
  readonly faults: number;
}

/** The lengths of holds in milliseconds. The longest exceeds the time that an owner takes to notice one. */
const HOLDS = [20, 20, 100, 100, 2_500];

const SHORT: Size = { span: 120, commits: 6, faults: 3 };
const LONG: Size = { span: 240, commits: 12, faults: 9 };

export function drawScenario(seed: number): Scenario {
  const random = new Random(seed);
  const size = random.chance(0.25) ? LONG : SHORT;
  const keys = ['a', 'b', 'c', 'd'].slice(0, random.between(1, 4));
  const processes = random.pick([1, 1, 2]);
  const hasLetters = random.chance(0.6);
  const commits = drawCommits(random, keys, size);
  const rows = commits.reduce((sum, commit) => sum + commit.keys.length, 0);
  return {
    seed,
    keys,
    processes,
    commits,
    ownership: random.pick(['slot', 'lock']),
    ownEnd: random.chance(0.5),
    behaviour: {
      fails: random.pick([0, 0.1, 0.4]),
      permanently: random.pick([0, 0.1, 0.5]),
      answersAtOnce: random.pick([0, 0.3, 1]),
      hangs: random.pick([0, 0, 0.05]),
      longest: random.pick([2, 20, 60]),
    },
    poison: hasLetters && rows > 0 && random.chance(0.05) ? random.between(0, rows - 1) : null,
    options: drawOptions(random, hasLetters),
    faults: drawFaults(random, keys, processes, hasLetters, size),
    checkpoints: random.chance(0.5),
  };
}

function drawCommits(
  random: Random,
  keys: readonly string[],
  { span, commits: most }: Size,
): PlannedCommit[] {
  const hot = random.chance(0.3) ? random.pick(keys) : null;
  const backlog = random.chance(0.3);
  const commits = Array.from({ length: random.between(1, most) }, (): PlannedCommit => {
    const rows = random.pick([0, 1, 1, 1, 2, 3]);
    return {
      at: backlog ? 0 : random.between(0, span),
      keys: Array.from({ length: rows }, () =>
        hot !== null && random.chance(0.5) ? hot : random.pick(keys),
      ),
    };
  });
  return commits.sort((a, b) => a.at - b.at);
}

function drawOptions(random: Random, hasLetters: boolean): ScenarioOptions {
  const handlerTimeout = random.chance(0.25) ? random.pick([15, 60]) : Infinity;
  return {
    hasLetters,
    concurrency: random.between(1, 5),
    batch: random.pick([1, 1, 2, 4]),
    window: random.pick([3, 12, 1_000, 1_000]),
    maxPerKey: random.chance(0.3) ? random.between(1, 3) : Infinity,
    overflow: hasLetters && random.chance(0.6) ? 'park' : 'pause',
    onFailure: hasLetters ? random.pick(['park', 'park', 'park', 'skip', 'halt']) : 'halt',
    schedule: random.chance(0.3),
    attempts: random.pick([1, 2, 5, Infinity]),
    initialDelay: random.pick([0, 10]),
    jitter: random.pick(['full', 'none']),
    handlerTimeout,
    commitInterval: random.pick([20, 50, 100]),
  };
}

function drawFaults(
  random: Random,
  keys: readonly string[],
  processes: number,
  hasLetters: boolean,
  { span, faults: most }: Size,
): PlannedFault[] {
  const kinds: Exclude<
    FaultKind,
    CommandKind | 'outage' | `group ${string}` | `${string} group` | 'throttle'
  >[] = ['kill', 'kill', 'stop', 'pause', 'cut', 'offsets away', 'skew'];
  if (hasLetters) kinds.push('letters away', 'retry', 'retry', 'retry', 'skip', 'discard');
  const faults = Array.from({ length: random.between(0, most) }, (): PlannedFault => {
    const kind = random.pick(kinds);
    const at = random.between(0, span);
    const member = random.between(0, processes - 1);
    switch (kind) {
      case 'kill':
      case 'stop':
        return { at, kind, member };
      case 'pause':
        return { at, kind, member, lasts: random.pick([5, 50, 3_000]) };
      case 'cut':
        return { at, kind, member, lasts: random.pick([5, 50, 500]) };
      case 'skew':
        return { at, kind, member, by: random.pick([-3_600_000, -500, 500, 3_600_000]) };
      case 'offsets away':
      case 'letters away':
        return { at, kind, lasts: random.pick([10, 80]) };
      case 'retry':
      case 'skip':
      case 'discard':
        return { at, kind, key: random.pick(keys) };
    }
  });
  // Drawn last, so that these draws do not change the rest of a seed's schedule.
  const commands = drawCommands(random, keys, processes, hasLetters, { span, faults: most });
  return [...faults, ...commands].sort((a, b) => a.at - b.at);
}

/** Operator commands for the running pipeline, in some of the schedules. */
function drawCommands(
  random: Random,
  keys: readonly string[],
  processes: number,
  hasLetters: boolean,
  { span, faults: most }: Pick<Size, 'span' | 'faults'>,
): PlannedFault[] {
  if (!random.chance(0.4)) return [];
  const kinds: CommandKind[] = ['hold', 'hold', 'hold here', 'rest', 'try now'];
  if (hasLetters) kinds.push('park now', 'skip now');
  return Array.from({ length: random.between(1, most) }, (): PlannedFault => {
    const kind = random.pick(kinds);
    const at = random.between(0, span);
    const member = random.between(0, processes - 1);
    switch (kind) {
      case 'hold':
        return { at, kind, key: random.pick(keys), lasts: random.pick(HOLDS) };
      case 'hold here':
        return { at, kind, member, key: random.pick(keys), lasts: random.pick(HOLDS) };
      case 'rest':
        return { at, kind, lasts: random.pick(HOLDS) };
      case 'try now':
      case 'park now':
      case 'skip now':
        return { at, kind, member, key: random.pick(keys) };
    }
  });
}
