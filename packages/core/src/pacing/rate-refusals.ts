import type { OutboxEvent } from '../events/event.js';
import type { RetryAfterOptions } from '../handler/handler-context.js';

/** The most keys and scopes that are remembered. The next refusal of a forgotten event counts as its first. */
const MAX_REMEMBERED = 10_000;
/** The suspects of one call are retried in this many parts, so 500 keys are told apart within three pauses. */
const PARTS = 8;
/** Milliseconds between those parts: at least long enough for a call to start, and little beside the delay. */
const SPACING = { least: 100, most: 1_000 };

const PRESUMED: unique symbol = Symbol.for('strandline.presumedLimit');

/** Options of `ctx.retryAfter` from a handler that cannot know whom a limit concerns. The pipeline may let the event wait alone. */
export function presumedLimit(rateLimited: RetryAfterOptions['rateLimited']): RetryAfterOptions {
  return Object.defineProperty({ rateLimited }, PRESUMED, { value: true });
}

export function isPresumedLimit(options: RetryAfterOptions | undefined): boolean {
  return (options as { readonly [PRESUMED]?: true } | undefined)?.[PRESUMED] === true;
}

/**
 * The milliseconds by which the `n`th suspect of a call outwaits the pause, so that other events are tried without it.
 *
 * @param linger for how long a batch waits for more events
 */
export function suspectDelay(n: number, pause: number, linger = 0): number {
  return (1 + (n % PARTS)) * (linger + Math.min(SPACING.most, Math.max(SPACING.least, pause / PARTS)));
}

export type Blame =
  /** The limit is the event's own. */
  | 'alone'
  /** It has been refused before, no event of its call more often, and calls have succeeded since. */
  | 'suspect'
  /** The same, but no call has succeeded since. */
  | 'untested'
  | 'none';

type Head = Pick<OutboxEvent, 'key' | 'table' | 'id'>;

interface Refusal {
  /** An event that is loaded from the dead-letter table is another object. */
  readonly table: string;
  readonly id: string;
  /** The number of the last call that had begun at its first refusal. */
  readonly since: number;
  count: number;
  /** It has been refused in a call without other keys. */
  isSingledOut: boolean;
}

/** The numbers of a scope's latest successful calls, or 0. */
interface Successes {
  any: number;
  evidence: number;
}

/**
 * Tells a rate limit of one event from one of its _scope_: all keys, a group or an origin. An event is limited alone if it is refused
 * again, although a call that began after its first refusal has succeeded.
 *
 * A receiver that accepts one request each second, whoever sends it, fits that description too. Soon every key would wait alone, and
 * all would be sent each second. But there the refused events are the ones that succeed later. Such a success therefore withdraws
 * the evidence, until an event succeeds that was not refused.
 */
export class RateRefusals {
  /** By key, because only a key's first event is sent. The least recently refused comes first. */
  readonly #refusals = new Map<string, Refusal>();
  /** By scope, from its first refusal on. */
  readonly #successes = new Map<string, Successes>();

  /** True in the usual case, in which successes need not be reported. */
  get isEmpty(): boolean {
    return this.#refusals.size === 0;
  }

  has(head: Head): boolean {
    return this.#refusalOf(head) !== undefined;
  }

  /** @param call calls are numbered as they begin */
  succeeded(scope: string, head: Head, call: number): void {
    const latest = this.#successes.get(scope);
    if (latest !== undefined) {
      latest.any = Math.max(latest.any, call);
      latest.evidence = this.#refusalOf(head)?.isSingledOut === true ? 0 : Math.max(latest.evidence, call);
    }
    this.#refusals.delete(head.key);
    if (this.isEmpty) this.#successes.clear();
  }

  /**
   * The scope must pause unless one of the events is blamed `alone`.
   *
   * @param heads the first event of each key of the call
   * @param latestCall the number of the last call that has begun
   */
  refused(scope: string, heads: readonly Head[], latestCall: number): Blame[] {
    const latest = this.#successes.get(scope) ?? { any: 0, evidence: 0 };
    remember(this.#successes, scope, latest);
    const isSingle = heads.length === 1;
    const areAlone = heads.map((head) => {
      const earlier = this.#refusalOf(head);
      return earlier !== undefined && earlier.since < latest.evidence && (isSingle || earlier.isSingledOut);
    });
    // An event that is limited alone explains the refusal, so it does not count against the others.
    const isExplained = areAlone.includes(true);
    const blamed = isExplained ? heads.filter((_, index) => areAlone[index]) : heads;
    const refusals = blamed.map((head) => this.#count(head, latestCall, isSingle));
    if (isExplained) return areAlone.map((isAlone) => (isAlone ? 'alone' : 'none'));
    const most = refusals.reduce((sofar, { count }) => Math.max(sofar, count), 2);
    return refusals.map(({ count, since }) => {
      if (count < most) return 'none';
      return since < latest.any ? 'suspect' : 'untested';
    });
  }

  #count(head: Head, since: number, isSingle: boolean): Refusal {
    const { key, table, id } = head;
    const refusal = this.#refusalOf(head) ?? { table, id, since, count: 0, isSingledOut: false };
    refusal.isSingledOut ||= isSingle;
    refusal.count += 1;
    remember(this.#refusals, key, refusal);
    return refusal;
  }

  #refusalOf({ key, table, id }: Head): Refusal | undefined {
    const refusal = this.#refusals.get(key);
    return refusal?.id === id && refusal.table === table ? refusal : undefined;
  }
}

function remember<T>(map: Map<string, T>, name: string, value: T): void {
  map.delete(name);
  map.set(name, value);
  const [oldest] = map.keys();
  if (map.size > MAX_REMEMBERED && oldest !== undefined) map.delete(oldest);
}
