/*
 * The rules for groups. A schedule has 2 to 31 groups, keys whose events name different groups, and events without a group. Five
 * schedules in eight have the faults of the delivery simulation too, with limits, 429s and outages of a group. In one of eight, a
 * limited group overflows during crashes and operator commands. In every schedule:
 *
 * - A batch has one group. A group stays within its cap, and within its rate plus 2% and one call in any second, also across a
 *   takeover. It gets no call in the session before the time that a 429 asked for.
 * - The pipeline's breaker does not open for one group, nor for fewer than `breaker.keys` groups beside a healthy one.
 *
 * Every fourth schedule is timed. Up to three groups have a burst, within or beyond the window, and are slow, capped, rate-limited,
 * throttled, down or poisoned. The others write now and then. Except during a crash, stop, freeze, disconnect or pause:
 *
 * - A group that has an event to run, and is within its limits, starts a call within one round of turns plus 450 ms. An event in the
 *   table, or behind keys that must overflow, has another round, 2.5 s, and 2 s for each window of events before it.
 * - In a window that holds every event, no slot is free while an event could start, and no group takes more than half the slots plus
 *   one while another waits.
 * - A group that is down gets only probes, has no key parked or halted once 10 of them fail, and resumes by itself.
 * - An outage of all groups opens the pipeline's breaker, and moves nothing to the table.
 *
 * One schedule in 32 lasts 150 seconds on default settings. Up to 12 groups hang, and others are throttled or never return, until an
 * operator discards their dead letters:
 *
 * - A group that has timed out starts no call while such groups have a quarter of the slots, and a healthy event waits at most 5 s for
 *   a free one.
 * - While healthy groups flow, the saved watermark is at most a minute old.
 * - The discard of a group excuses only that group's events.
 */
import type { OutboxEvent } from '@strandline/core';
import type { Grouping, PlannedFault } from '../scenario.js';
import type { Call } from '../world/handlers.js';
import type { Member } from '../world/member.js';
import type { World } from '../world/world.js';
import { Lasting } from './lasting.js';
import { Limits } from './limits.js';
import { Outages } from './outages.js';
import { Turns } from './turns.js';

/** Milliseconds between the checks of a timed schedule. */
const CHECK_EVERY = 100;
/** Milliseconds within which an owner has noticed the end of a fault, and within which a new one calls its handler. */
const AFTER_FAULT = 1_500;
const AFTER_TAKEOVER = 100;
/** The failures after which the default retry policy gives an event up. */
const ATTEMPTS = 10;
const OF_DESTINATION: ReadonlySet<PlannedFault['kind']> = new Set(['outage', 'group outage', 'throttle']);

/** Checks the promises of the guide to groups. It sees handler calls, writes to the dead-letter table, and `status()`. */
export class GroupOracle {
  readonly limits: Limits;
  readonly #world: World;
  readonly #grouping: Grouping;
  readonly #outages: Outages;
  readonly #lasting: Lasting | null;
  /** Null unless waits are being measured. */
  #turns: Turns | null;
  /** The keys that have failed often enough to be halted. */
  readonly #exhausted = new Set<string>();
  #session = 0;
  #calmFrom = Infinity;

  constructor(world: World, grouping: Grouping) {
    this.#world = world;
    this.#grouping = grouping;
    this.limits = new Limits(world, grouping);
    this.#outages = new Outages(world);
    this.#turns = grouping.timed === null ? null : new Turns(world, this.limits, grouping);
    this.#lasting = grouping.lasting === undefined ? null : new Lasting(world);
    if (this.#lasting !== null) this.#checkEachSecond(this.#lasting);
    if (grouping.timed !== null) this.#checkLater();
  }

  /** Whether a timed schedule has events that must start without an operator. */
  get hasWork(): boolean {
    return this.#turns !== null && (this.#calmFor() < 0 || this.#turns.hasWork);
  }

  /** An operator takes over, who restarts processes and retries keys. */
  stopTiming(): void {
    this.#turns = null;
  }

  /** @param openings of the pipeline's breaker in the call's process */
  started(call: Call, openings: number): void {
    this.#outages.sawOpenings(call.member, openings);
    this.#outages.started(call);
    if (openings > 0 || this.#calmFor() < 0) this.#turns?.forgetReady();
    this.#turns?.started(call);
    this.#lasting?.started(call);
    this.limits.started(call);
  }

  ended(call: Call, hasSucceeded: boolean): void {
    this.#lasting?.ended(call, hasSucceeded);
    this.limits.ended(call, hasSucceeded);
    this.#turns?.ended(call, hasSucceeded, this.#outages.excuses(call));
    if (hasSucceeded) return;
    this.#outages.failed(call);
    if (call.ctx.attempt >= ATTEMPTS) for (const { event } of call.rows) this.#exhausted.add(event.key);
  }

  /** The dead-letter table has stored an event, or the failure of one that it had. */
  stored(event: OutboxEvent, hasFailed: boolean): void {
    this.#outages.stored(this.#world.log.rowOf(event), hasFailed);
    if (hasFailed) this.#gaveUp(event.key);
    else this.#lasting?.overflowed(this.#world.log.rowOf(event));
  }

  #gaveUp(key: string): void {
    this.#turns?.gaveUp(key);
    if (this.#grouping.timed !== null) this.#world.destination.needOperator.add(key);
  }

  #checkEachSecond(lasting: Lasting): void {
    this.#world.clock.after(1_000, () => {
      lasting.check();
      if (!this.#world.isQuiet) this.#checkEachSecond(lasting);
    });
  }

  #checkLater(): void {
    this.#world.clock.after(CHECK_EVERY, () => {
      if (this.#turns === null) return;
      const { owner } = this.#world;
      if (owner === null || this.#calmFor() < 0) this.#turns.reset();
      else this.#check(owner);
      this.#checkLater();
    });
  }

  #check(owner: Member): void {
    const { breaker, halted } = owner.pipeline.status();
    this.#outages.sawOpenings(owner, breaker?.openings ?? 0);
    this.#outages.check(breaker?.state === 'open', halted, this.#calmFor());
    if (halted > 0) for (const key of this.#exhausted) this.#gaveUp(key);
    this.#turns?.check(this.#outages.hasOpened(owner));
  }

  /** Milliseconds since the owner has got over the last fault. Negative before that. */
  #calmFor(): number {
    const { clock, promises, scenario } = this.#world;
    if (this.#session !== promises.seen.terms) {
      this.#session = promises.seen.terms;
      // A new owner leaves room for the last call of the previous one.
      this.#calmFrom = clock.now + AFTER_TAKEOVER + 1_000 / (this.#grouping.rateLimit ?? Infinity);
    }
    const ends = scenario.faults
      .filter(({ at, kind }) => at <= clock.now && !OF_DESTINATION.has(kind))
      .map((fault) => fault.at + ('lasts' in fault ? fault.lasts + AFTER_FAULT : AFTER_TAKEOVER));
    return clock.now - Math.max(this.#calmFrom, ...ends);
  }
}
