import { allowFor } from '../exemptions.js';
import type { Grouping } from '../scenario.js';
import type { Call } from '../world/handlers.js';
import type { World } from '../world/world.js';

/** A rate limiter may make up for 20 ms of unused slots. */
const CATCH_UP = 1.02;

export function groupOf({ rows }: Call): string {
  return rows[0]?.group ?? '';
}

/** Checks each call against the limits of its group: the cap, the rate, and the delay that a 429 has asked for. */
export class Limits {
  readonly #world: World;
  readonly #cap: number;
  readonly #rate: number;
  /** By group, the starts of its calls in the last second, in all processes. */
  readonly #starts = new Map<string, number[]>();
  readonly #throttles = new Map<string, { readonly session: number; readonly until: number }>();
  /** The groups that have had a call fail. */
  readonly #failed = new Set<string>();

  constructor(world: World, { concurrency = Infinity, rateLimit = Infinity }: Grouping) {
    this.#world = world;
    this.#cap = concurrency;
    this.#rate = rateLimit;
  }

  /** The call is not among those of the world yet. */
  started(call: Call): void {
    const { clock, promises } = this.#world;
    const group = groupOf(call);
    const starts = [...(this.#starts.get(group) ?? []).filter((at) => at > clock.now - 1_000), clock.now];
    this.#starts.set(group, starts);
    if (call.rows.some((row) => row.group !== group))
      promises.broken ??= `a batch has several groups: that of row ${String(call.rows[0]?.n)}`;
    if (this.running(group) >= this.#cap)
      promises.broken ??= `a cap is exceeded: "${group}" has more than ${String(this.#cap)} calls`;
    if (starts.length > this.#rate * CATCH_UP + 1)
      promises.broken ??= `a rate is exceeded: "${group}" has ${String(starts.length)} calls in a second`;
    if (clock.now < this.#throttledUntil(group))
      promises.broken ??= `a throttled group is called: "${group}" has asked to wait until ${String(this.#throttledUntil(group))}`;
  }

  ended(call: Call, hasSucceeded: boolean): void {
    if (!hasSucceeded) this.#failed.add(groupOf(call));
    const { clock, promises } = this.#world;
    const { session, throttle } = call;
    if (throttle === null || session !== promises.seen.terms) return;
    const until = Math.max(this.#throttledUntil(groupOf(call)), clock.now + throttle);
    this.#throttles.set(groupOf(call), { session, until });
  }

  /** The group's calls that have not ended. One that has timed out counts. */
  running(group: string): number {
    const { calls, promises } = this.#world;
    return [...calls].filter((call) => {
      const { member, session, ctx } = call;
      if (groupOf(call) !== group || member.isDead) return false;
      if (session === promises.seen.terms) return true;
      return !allowFor('overlapWithFormerOwner', member.stream?.isCut === true || ctx.signal.aborted);
    }).length;
  }

  /** Whether no limit keeps the group from starting a call. Timers have whole milliseconds, so they get two more. */
  allows(group: string): boolean {
    const slot = (this.#starts.get(group)?.at(-1) ?? -Infinity) + 1_000 / this.#rate;
    const due = Math.max(slot, this.#throttledUntil(group));
    return this.#world.clock.now > due + 2 && this.running(group) < this.#cap;
  }

  /** The keys with an event in a group whose cap, or the share of failing groups, is taken by calls that do not end. */
  keysBehindHungCalls(): string[] {
    const { hung, log, scenario } = this.#world;
    const groups = [...hung].map(({ call }) => groupOf(call));
    const isFull = (group: string): boolean => groups.filter((one) => one === group).length >= this.#cap;
    const timedOut = [...hung].filter(({ call }) => call.ctx.signal.aborted).map(({ call }) => groupOf(call));
    const failed = new Set([...this.#failed, ...timedOut]);
    const isShareFull =
      groups.filter((group) => failed.has(group)).length >= Math.max(1, scenario.options.concurrency >> 2);
    return log.rows
      .filter(
        ({ group }) =>
          allowFor('fullGroup', isFull(group)) || allowFor('fullShare', isShareFull && failed.has(group)),
      )
      .map(({ event }) => event.key);
  }

  #throttledUntil(group: string): number {
    const throttle = this.#throttles.get(group);
    return throttle?.session === this.#world.promises.seen.terms ? throttle.until : -Infinity;
  }
}
