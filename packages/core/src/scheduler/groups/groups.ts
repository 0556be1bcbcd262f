import type { OutboxEvent } from '../../events/event.js';
import { GroupShare } from './group-share.js';
import { GroupTurns } from './group-turns.js';
import { GroupOf, Member, type Trouble } from '../strands/group.js';
import type { Entry, Group, Lane, Strand } from '../strands/strand.js';

export interface GroupOptions {
  /** Names an event's group. It must not throw. */
  readonly nameOf: (event: OutboxEvent) => string;
  /** How many handler calls of one group may run at once. */
  readonly concurrency: number;
}

/** Idle groups are forgotten early once this many have been added, as when each event names a new one. */
const MAX_ADDED = 16_384;
/** About how many of a group's strands a probe is chosen from. Weighing 100,000 would stall the other groups. */
const PROBE_CANDIDATES = 1_000;
/** The part of the slots that the groups with one kind of trouble share. */
const TROUBLED_SHARE = 1 / 4;

/** The groups that have work or have had some lately, and their turns in each lane. */
export class Groups {
  readonly live: GroupTurns;
  readonly stored: GroupTurns;
  readonly nameOf: GroupOptions['nameOf'];
  /** A coarse clock that the caller advances, so that no event or call has to read one. It stands while the process stalls. */
  seconds = 0;
  readonly #concurrency: number;
  readonly #shares: Readonly<Record<Trouble, GroupShare>>;
  /** The troubles of the latest forgotten groups. One whose keys are all parked has no work until their next retry. */
  readonly #remembered = new Map<string, Trouble>();
  readonly #byName = new Map<string, Group>();
  #forgetAt = MAX_ADDED;
  #calls = 0;

  /** @param slots the concurrency that all groups share */
  constructor({ nameOf, concurrency }: GroupOptions, slots: number) {
    this.nameOf = nameOf;
    this.#concurrency = concurrency;
    this.live = new GroupTurns('live', this, slots);
    this.stored = new GroupTurns('stored', this, slots);
    const limit = Math.max(1, Math.floor(slots * TROUBLED_SHARE));
    const share = (): GroupShare => new GroupShare(limit, this.#updateTurns.bind(this));
    this.#shares = { failing: share(), hanging: share() };
  }

  get(name: string | undefined): Group | undefined {
    return name === undefined ? undefined : this.#byName.get(name);
  }

  values(): Iterable<Group> {
    return this.#byName.values();
  }

  /** Counts an admitted event for its group, until `Progress` settles it. */
  track(entry: Entry): void {
    const group = this.#of(entry.event);
    entry.member = new Member(group, entry.event, entry.ordinal);
    group.unsettled.add(entry.member);
  }

  /** A copy of a stored event does not keep its group from being forgotten, so that is looked up each time. */
  ofHead({ head }: Strand): Group {
    return head.member?.group ?? this.#of(head.event);
  }

  /** A call for the strand begins. Its batch ends before the first event of another group. */
  began(strand: Strand, group: Group): void {
    let entry = strand.head.next;
    for (let count = 1; count < strand.inFlight && entry !== null; count += 1, entry = entry.next)
      if ((entry.member?.group.name ?? this.nameOf(entry.event)) !== group.name) strand.inFlight = count;
    this.#calls += 1;
    group.lastCall = this.#calls;
    strand.call = this.#calls;
    group.running += 1;
    if (group.unproven === 0) group.unprovenSince = this.seconds;
    group.unproven += 1;
    this.update(group);
  }

  ended({ state, call = 0 }: Strand, group: Group): void {
    group.running -= 1;
    if (state === 'stuck') group.stuck -= 1;
    else if (call > group.provenAt) group.unproven -= 1;
    group.sweeps = 0;
    this.update(group);
  }

  /** A call of the group has timed out, and has given up its slot. */
  stuck({ call = 0 }: Strand, group: Group): void {
    if (call > group.provenAt) group.unproven -= 1;
    group.stuck += 1;
    this.update(group);
  }

  /** One success ends a group's trouble. */
  succeeded(group: Group): void {
    group.failures = 0;
    group.unproven = 0;
    group.provenAt = this.#calls;
    group.hasHung = false;
    group.takesOne = false;
    this.setTrouble(group, null);
  }

  setTrouble(group: Group, trouble: Trouble | null): void {
    if (trouble === group.trouble) return;
    if (group.trouble !== null) this.#shares[group.trouble].leave(group);
    group.trouble = trouble;
    this.update(group);
  }

  /** Gives a group in trouble the next free slot of its share. */
  prefer(group: Group): void {
    if (group.trouble !== null) group.lastCall = 0;
    this.update(group);
  }

  /** Whether a call of the group may start out of turn. */
  allows({ isAtLimit, trouble }: Group): boolean {
    return !isAtLimit && (trouble === null || this.#shares[trouble].hasRoom);
  }

  /** Whether a group may start its first call. */
  get hasUntried(): boolean {
    return [...this.live.groups(), ...this.stored.groups()].some(
      ({ lastCall, trouble }) => lastCall === 0 && trouble === null,
    );
  }

  /** To be called after the group's strands, calls or limits have changed. */
  update(group: Group): void {
    if (group.trouble !== null) this.#shares[group.trouble].update(group);
    this.#updateTurns(group);
  }

  pause(group: Group, isPaused: boolean): void {
    group.isPaused = isPaused;
    this.update(group);
  }

  /**
   * The group that probes for the pipeline's circuit breaker: one that has not failed, or else the one whose last call is the
   * oldest. A choice among all strands would hardly ever reach a small group beside a large one that stays down.
   */
  nextToProbe(lanes: readonly Lane[]): Group | undefined {
    const groups = lanes.flatMap((lane) => [...this[lane].groups()]);
    const oldest = groups.reduce((call, { lastCall }) => Math.min(call, lastCall), Infinity);
    return (
      groups.findLast(({ isFailing }) => !isFailing) ?? groups.find(({ lastCall }) => lastCall === oldest)
    );
  }

  /** The group's ready strands, or an even sample of them with all that `chooseProbe` singles out. */
  probeCandidates(group: Group, lanes: readonly Lane[], key: string | null, random: number): Strand[] {
    const ready = lanes.flatMap((lane) => group[lane].toArray());
    const step = Math.ceil(ready.length / PROBE_CANDIDATES);
    const offset = Math.floor(random * step);
    const isSingledOut = (strand: Strand): boolean =>
      strand.attempt > 0 || strand.origin === 'ahead' || strand.key === key || strand === ready.at(-1);
    return ready.filter((strand, index) => index % step === offset || isSingledOut(strand));
  }

  /** Forgets the groups that have had no work since the previous sweep. */
  sweep(): void {
    for (const group of this.#byName.values()) group.sweeps += 1;
    this.#forget(({ isDormant }) => isDormant);
  }

  #of(event: OutboxEvent): Group {
    const name = this.nameOf(event);
    let group = this.#byName.get(name);
    if (group === undefined) {
      if (this.#byName.size >= this.#forgetAt) this.#forget(({ isFailing }) => !isFailing);
      group = new GroupOf<Strand>(name, this.#concurrency);
      group.trouble = this.#remembered.get(name) ?? null;
      this.#remembered.delete(name);
      this.#byName.set(name, group);
    }
    group.sweeps = 0;
    return group;
  }

  #forget(matches: (group: Group) => boolean): void {
    for (const group of this.#byName.values()) {
      if (!group.isIdle || !matches(group)) continue;
      this.#byName.delete(group.name);
      if (group.trouble !== null) this.#remembered.set(group.name, group.trouble);
    }
    for (const name of this.#remembered.keys()) {
      if (this.#remembered.size <= MAX_ADDED) break;
      this.#remembered.delete(name);
    }
    this.#forgetAt = this.#byName.size + Math.max(MAX_ADDED, this.#byName.size);
  }

  #updateTurns(group: Group): void {
    this.live.update(group);
    this.stored.update(group);
  }
}
