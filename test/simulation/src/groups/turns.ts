import { allowFor } from '../exemptions.js';
import type { Grouping } from '../scenario.js';
import type { Call } from '../world/handlers.js';
import type { Row } from '../world/log.js';
import type { World } from '../world/world.js';
import { groupOf, type Limits } from './limits.js';

/** Milliseconds within which an event that fits into the window is read. */
const READ = 200;
/** Milliseconds more for an event in the table or behind an overflow: once, and for each window of events before it. */
const DETOUR = 2_500;
const PER_WINDOW = 2_000;
/** The default of `retry.initialDelay`. */
const FIRST_BACKOFF = 100;
/** The window of the schedules in which no key can overflow. */
const LARGE_WINDOW = 1_000;

/** The first event of a key, which waits for nothing but its group's turn. */
interface Due {
  readonly row: Row;
  /** It is in the window, its key has never been in the table, and its group has never failed. */
  readonly isNear: boolean;
  /** The unsettled events before it that are not in the table. */
  readonly behind: number;
}

/**
 * Checks that the groups of a timed schedule get their turns. It works out from the calls and the table which events could
 * start, and measures how long a group that has one, and is within its limits, goes without a call.
 */
export class Turns {
  readonly #world: World;
  readonly #limits: Limits;
  readonly #overflows: boolean;
  /** Milliseconds in which every group gets a turn. */
  readonly #round: number;
  /** The session in which each row has last succeeded. */
  readonly #succeededIn = new Map<Row, number>();
  readonly #backoffEnds = new Map<Row, number>();
  /** Groups whose calls have failed. They may be in backoff, or ramping up. */
  readonly #troubled = new Set<string>();
  /** Keys that may wait for an operator or a slow retry. */
  readonly #givenUp = new Set<string>();
  /** By group, the time by which it must start a call. */
  readonly #waiting = new Map<string, { deadline: number }>();
  /** Since when each row has been near. */
  readonly #nearSince = new Map<Row, number>();

  constructor(world: World, limits: Limits, { slow, timed }: Grouping) {
    const { commits, behaviour, options } = world.scenario;
    const groups = new Set(commits.flatMap((commit) => commit.groups ?? []));
    const slowCalls = Object.values(slow);
    this.#world = world;
    this.#limits = limits;
    this.#overflows = timed?.overflows === true;
    // A slot must become free, and then each group may take it once. After a window of events, reading waits for a save.
    const calls = Math.max(0, ...slowCalls) * (slowCalls.length + 1) + behaviour.longest * (groups.size + 1);
    this.#round = calls + READ + options.commitInterval;
  }

  /** The call is not among those of the world yet. */
  started(call: Call): void {
    const { promises, scenario } = this.#world;
    const group = groupOf(call);
    this.#waiting.delete(group);
    if (this.#limits.running(group) <= Math.ceil(scenario.options.concurrency / 2)) return;
    const other = this.#ready().find((row) => row.group !== group);
    if (other !== undefined)
      promises.broken ??= `a group takes more than its share: "${group}", while row ${String(other.n)} waits`;
  }

  /** @param isExcused a failure spends no attempt, and so causes no long backoff */
  ended(call: Call, hasSucceeded: boolean, isExcused: boolean): void {
    const { clock, scenario } = this.#world;
    if (hasSucceeded) for (const row of call.rows) this.#succeededIn.set(row, call.session);
    else this.#troubled.add(groupOf(call));
    if (hasSucceeded || isExcused) return;
    const backoff = Math.min(
      scenario.burst?.retry.maxDelay ?? Infinity,
      FIRST_BACKOFF * 2 ** (call.ctx.attempt - 1),
    );
    for (const row of call.rows) this.#backoffEnds.set(row, clock.now + backoff);
  }

  gaveUp(key: string): void {
    this.#givenUp.add(key);
  }

  /** A fault disturbs the owner, so the waits begin again. */
  reset(): void {
    this.#waiting.clear();
    this.forgetReady();
  }

  /** No event can be expected to start at once. */
  forgetReady(): void {
    this.#nearSince.clear();
  }

  /** @param hasOpened the pipeline's breaker has opened, so any group may have had to wait for a probe */
  check(hasOpened: boolean): void {
    const { calls, clock, promises, scenario } = this.#world;
    const { window, concurrency } = scenario.options;
    const due = this.#due().filter(({ row }) => this.#limits.allows(row.group));
    for (const group of this.#waiting.keys())
      if (!due.some(({ row }) => row.group === group)) this.#waiting.delete(group);
    for (const { row, isNear, behind } of due) {
      const wait = this.#waiting.get(row.group) ?? { deadline: Infinity };
      const isDirect = isNear && !hasOpened;
      const detour = isDirect ? 0 : this.#round + DETOUR + PER_WINDOW * Math.floor(behind / window + 1 / 4);
      wait.deadline = Math.min(wait.deadline, clock.now + this.#round + detour);
      this.#waiting.set(row.group, wait);
      if (isDirect && !this.#nearSince.has(row)) this.#nearSince.set(row, clock.now);
      if (clock.now > wait.deadline)
        promises.broken ??= `a group starves: row ${String(row.n)} of "${row.group}" has not started by ${wait.deadline.toFixed(0)}`;
    }
    if (hasOpened) this.forgetReady();
    const running = [...calls].filter(({ member }) => !member.isDead).length;
    const [ready] = running < concurrency ? this.#ready() : [];
    if (ready !== undefined)
      promises.broken ??= `capacity is unused: row ${String(ready.n)} of "${ready.group}" waits beside ${String(running)} calls`;
  }

  /** Whether any event waits for its turn or its group's limits, or runs. */
  get hasWork(): boolean {
    return this.#due().length + this.#running().size > 0;
  }

  /** The rows that the pipeline has certainly read, and that could start at this very moment. */
  #ready(): Row[] {
    const { clock, scenario } = this.#world;
    if (scenario.options.window < LARGE_WINDOW) return [];
    const isRead = (row: Row): boolean => clock.now - (this.#nearSince.get(row) ?? Infinity) >= READ;
    return this.#due()
      .filter(({ row, isNear }) => isNear && isRead(row) && this.#limits.allows(row.group))
      .map(({ row }) => row);
  }

  #due(): Due[] {
    const { clock, destination, log, promises, scenario } = this.#world;
    // Reading resumes when an eighth of the window is free.
    const horizon = (scenario.options.window * 7) / 8 - 1;
    const poisoned = new Set(log.rows.filter(destination.isPoison).map(({ group }) => group));
    const blocked = new Set([...this.#givenUp, ...this.#running()]);
    const storedKeys = new Set<string>();
    const due: Due[] = [];
    let behind = 0;
    for (const row of log.rows) if (promises.stateOf(row).letter !== 'none') storedKeys.add(row.event.key);
    for (const row of log.rows) {
      const { hasSucceeded, isLeftOut, isAcknowledged, letter } = promises.stateOf(row);
      const { key } = row.event;
      // An event that succeeded in an earlier session may be repeated, or may not.
      const isSaved = hasSucceeded && isAcknowledged && letter !== 'waiting';
      if (isLeftOut || isSaved || this.#succeededIn.get(row) === promises.seen.terms) continue;
      const isInWindow = behind < horizon;
      const isHealthy = !destination.isDown(row.group) && !poisoned.has(row.group);
      if (clock.now < (this.#backoffEnds.get(row) ?? 0)) blocked.add(key);
      if (
        !blocked.has(key) &&
        !hasSucceeded &&
        isHealthy &&
        !allowFor('beyondWindow', !isInWindow && !this.#overflows)
      )
        due.push({
          row,
          behind,
          isNear: isInWindow && !storedKeys.has(key) && !this.#troubled.has(row.group),
        });
      blocked.add(key);
      if (letter === 'none' || !isAcknowledged) behind += 1;
    }
    return due;
  }

  #running(): Set<string> {
    const calls = [...this.#world.calls].filter(({ member }) => !member.isDead);
    return new Set(calls.map(({ rows }) => rows[0]?.event.key ?? ''));
  }
}
