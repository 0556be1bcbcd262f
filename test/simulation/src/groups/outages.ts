import { allowFor } from '../exemptions.js';
import type { Call } from '../world/handlers.js';
import type { Row } from '../world/log.js';
import type { Member } from '../world/member.js';
import type { World } from '../world/world.js';
import { groupOf } from './limits.js';

/** Milliseconds for which a group without events keeps the pipeline's breaker closed: at least, and at most. */
const REMEMBERED = { least: 5_000, most: 10_000 };
/** Milliseconds that pass before an opening is seen here, and before the failure that causes it. */
const NOTICED = 200;
const NEXT_FAILURE = 1_000;
/** The calls that a group may get in each session before its breaker is open and its probes have backed off. */
const CALLS_TO_OPEN = 60;

/** What one ownership session has met. */
class Session {
  /** By group: when its last call began, and the keys that an outage has refused. */
  readonly calledAt = new Map<string, number>();
  readonly refusedKeys = new Map<string, Set<string>>();
  /** By group, the calls that its own outage has refused, and when the first began. */
  readonly refusedCalls = new Map<string, { count: number; readonly since: number }>();
  /** When enough keys and groups had failed in an outage of all groups. */
  totalSince = Infinity;
  /** The keys that were halted before every group that is down had enough failing keys for its breaker. */
  mayBeHalted = Infinity;

  constructor(readonly number: number) {}
}

/** Checks that the outage of a group stays that group's, and that an outage of all groups is the pipeline's. */
export class Outages {
  readonly #world: World;
  readonly #threshold: number;
  /** For each process, the groups whose calls have failed or timed out, and how often its breaker has opened. */
  readonly #failed = new Map<Member, Set<string>>();
  readonly #openings = new Map<Member, number>();
  /** The keys whose latest failure came when their group had enough failing keys. The write that parks a key ends later. */
  readonly #excusedKeys = new Set<string>();
  #session = new Session(0);

  constructor(world: World) {
    this.#world = world;
    this.#threshold = world.scenario.unattended?.breakerKeys ?? 10;
  }

  /** Whether the pipeline's breaker has ever opened in this process. */
  hasOpened(member: Member): boolean {
    return (this.#openings.get(member) ?? 0) > 0;
  }

  /** With `skip`, one key at a time spends its attempts in any outage. */
  excuses(call: Call): boolean {
    if (this.#world.scenario.burst?.onFailure === 'skip') return false;
    return this.hasOpened(call.member) || this.#isExcused(groupOf(call));
  }

  started(call: Call): void {
    const { clock, scenario } = this.#world;
    this.#current().calledAt.set(groupOf(call), clock.now);
    if (scenario.options.handlerTimeout < Infinity)
      call.ctx.signal.addEventListener('abort', () => {
        this.#failedIn(call.member).add(groupOf(call));
      });
  }

  failed(call: Call): void {
    const { clock, destination, scenario } = this.#world;
    const [group, session] = [groupOf(call), this.#current()];
    const key = call.rows[0]?.event.key ?? '';
    this.#failedIn(call.member).add(group);
    if (this.#isExcused(group)) this.#excusedKeys.add(key);
    else this.#excusedKeys.delete(key);
    if (!scenario.grouping?.timed || call.session !== session.number || !destination.isDown(group)) return;
    const keys = session.refusedKeys.get(group) ?? new Set();
    if (keys.size === 0) session.mayBeHalted = Infinity;
    session.refusedKeys.set(group, keys.add(key));
    if (this.#isExcused(group)) this.#excusedKeys.add(key);
    if (destination.outages === 0) this.#countProbe(group);
    else if (session.refusedKeys.size > 1 && this.#refusedKeys() >= this.#threshold)
      session.totalSince = Math.min(session.totalSince, clock.now);
  }

  /** The pipeline's breaker may open only if several groups fail: very many, or all that have had events lately. */
  sawOpenings(member: Member, openings: number): void {
    const { clock, promises } = this.#world;
    const before = this.#openings.get(member) ?? 0;
    this.#openings.set(member, openings);
    if (openings <= before) return;
    const failed = this.#failedIn(member);
    if (failed.size < 2) promises.broken ??= `one group has opened the pipeline's breaker`;
    if (failed.size >= this.#threshold || !promises.isOwner(member)) return;
    for (const [group, at] of this.#current().calledAt)
      if (!failed.has(group) && clock.now - at < REMEMBERED.least - NOTICED)
        promises.broken ??= `the pipeline's breaker has opened beside a healthy group: "${group}"`;
  }

  /** @param calmFor milliseconds since a fault last disturbed the owner */
  check(isOpen: boolean, halted: number, calmFor: number): void {
    const { clock, destination, promises, scenario } = this.#world;
    const session = this.#current();
    const { totalSince, refusedKeys } = session;
    // Such an event waits behind another of its key, so its group has not failed.
    const uncalled = scenario.commits.findLast(
      ({ at, groups = [] }) => at <= clock.now && groups.some((group) => !refusedKeys.has(group)),
    );
    const waited = Math.min(calmFor, clock.now - Math.max(totalSince, uncalled?.at ?? 0));
    if (destination.outages > 0 && !isOpen && waited > REMEMBERED.most + NEXT_FAILURE)
      promises.broken ??= `an outage of all groups has not opened the pipeline's breaker`;
    if (halted > session.mayBeHalted) promises.broken ??= 'the outage of a group has halted a key';
    const groups = [...refusedKeys.keys()];
    const areExcused = groups.length > 0 && groups.every((group) => this.#isExcused(group));
    session.mayBeHalted = areExcused ? halted : Infinity;
  }

  /** A row has entered the dead-letter table. */
  stored(row: Row, hasFailed: boolean): void {
    const { destination, promises, scenario } = this.#world;
    if (!scenario.grouping?.timed || scenario.burst?.onFailure === 'skip') return;
    if (destination.outages > 0)
      promises.broken ??= `an outage of all groups has moved an event to the table: row ${String(row.n)}`;
    if (hasFailed && this.#excusedKeys.has(row.event.key))
      promises.broken ??= `the outage of a group has parked a key: ${row.event.key}`;
  }

  #isExcused(group: string): boolean {
    const keys = this.#current().refusedKeys.get(group)?.size ?? 0;
    return keys > 0 && !allowFor('fewFailingKeys', keys < this.#threshold);
  }

  #countProbe(group: string): void {
    const { clock, promises, scenario } = this.#world;
    if (!this.#isExcused(group)) return;
    const { refusedCalls } = this.#current();
    const calls = refusedCalls.get(group) ?? { count: 0, since: clock.now };
    refusedCalls.set(group, calls);
    calls.count += 1;
    const probeEvery = Math.min(1_000, scenario.burst?.retry.maxDelay ?? Infinity);
    if (calls.count > CALLS_TO_OPEN + (clock.now - calls.since) / probeEvery)
      promises.broken ??= `a group that is down gets more than probes: "${group}" has had ${String(calls.count)} calls`;
  }

  #refusedKeys(): number {
    return new Set([...this.#current().refusedKeys.values()].flatMap((keys) => [...keys])).size;
  }

  #failedIn(member: Member): Set<string> {
    const groups = this.#failed.get(member) ?? new Set();
    this.#failed.set(member, groups);
    return groups;
  }

  #current(): Session {
    const { terms } = this.#world.promises.seen;
    if (this.#session.number !== terms) this.#session = new Session(terms);
    return this.#session;
  }
}
