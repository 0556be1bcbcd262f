import type { Probe } from '../../pacing/circuit-breaker.js';
import type { OutboxEvent } from '../../events/event.js';
import { LinkedSet } from '../watermark/linked-set.js';
import { ReadyQueue, type Queued } from './ready-queue.js';

/** The ready strands of one group in one lane. */
export class GroupQueue<Strand extends Queued<Strand>> extends ReadyQueue<Strand> {
  older: GroupQueue<Strand> | null = null;
  newer: GroupQueue<Strand> | null = null;
  /** Its strands that may run: all of them, or none while the group waits. It has a place in the turns unless this is 0. */
  runnable = 0;
  /** When it took that place, in `Groups.seconds`. */
  since = 0;

  constructor(readonly group: GroupOf<Strand>) {
    super();
  }
}

/** An unsettled event's place in its group. */
export class Member<Strand extends Queued<Strand>> {
  older: Member<Strand> | null = null;
  newer: Member<Strand> | null = null;

  constructor(
    readonly group: GroupOf<Strand>,
    readonly event: OutboxEvent,
    /** Its number in arrival order. */
    readonly ordinal: number,
  ) {}
}

/**
 * `hanging`: a group's calls time out. `failing`: they keep failing, but quickly. Each kind has a share of the slots. If they had
 * one together, a tenant with a few seconds of errors would wait for the timeouts of all the tenants that hang.
 */
export type Trouble = 'failing' | 'hanging';

/**
 * The events that share turns, limits and a circuit breaker, such as those of one tenant. A group belongs to an event and not
 * to its key: a strand queues in the group of its head, and so moves to another group when its next event names one.
 */
export class GroupOf<Strand extends Queued<Strand>> {
  readonly live = new GroupQueue<Strand>(this);
  readonly stored = new GroupQueue<Strand>(this);
  /** Its events in the window, oldest first. */
  readonly unsettled = new LinkedSet<Member<Strand>>();
  /** Its handler calls that have not ended, and those among them that have timed out. */
  running = 0;
  stuck = 0;
  /** Its calls so far, until it has a circuit breaker to number them. */
  calls = 0;
  /** The number of its latest call among those of all groups; 0 before the first. */
  lastCall = 0;
  /** It waits for a time: its rate limit, a delay that the destination has asked for, or its next probe. Set by `Groups.pause`. */
  isPaused = false;
  /** Set while its circuit breaker is open. */
  probe: Probe | null = null;
  /** A call has failed in a way that an outage could explain, and none has succeeded since. */
  isFailing = false;
  /** The number of its latest call that has succeeded; 0 before the first. */
  lastSuccess = 0;
  /** Its calls that have failed since, in any way, and when the first of them began, in `Groups.seconds`. */
  failures = 0;
  failingSince = 0;
  /**
   * The slots of the calls that it has begun since a call last succeeded, and the number of all groups' calls by then. Only these count
   * against a share: one call that hung last week must not keep a group from getting over a few errors today.
   */
  unproven = 0;
  provenAt = 0;
  /** Since when it has had such a call, in `Groups.seconds`. */
  unprovenSince = 0;
  /** Since then a call was reported as hung, and no timeout will end it. */
  hasHung = false;
  /** Since then a shared transaction has failed. Only single events can show whether the group is down. */
  takesOne = false;
  /** Set by `Groups.setTrouble`. */
  trouble: Trouble | null = null;
  /** It waits for a slot in the share of the groups with its trouble. Set by `GroupShare`. */
  awaitsShare = false;
  /** The sweeps since it last had a new event or the end of a call. */
  sweeps = 0;

  constructor(
    readonly name: string,
    readonly concurrency: number,
  ) {}

  /** Its own limits allow no call. A timed-out call still counts, because it may still be working at the destination. */
  get isAtLimit(): boolean {
    return this.isPaused || this.running >= this.concurrency;
  }

  /** No call may start. */
  get waits(): boolean {
    return this.isAtLimit || this.awaitsShare;
  }

  /** Its keys would gain nothing from a free handler. */
  get isLimited(): boolean {
    return this.waits || this.probe !== null;
  }

  get hasReady(): boolean {
    return this.live.size + this.stored.size > 0;
  }

  /** It has had nothing to run for a whole period between sweeps. It may have events, such as those of held keys. */
  get isDormant(): boolean {
    return this.sweeps > 1 && this.running === 0 && !this.hasReady;
  }

  get isIdle(): boolean {
    return this.unsettled.size + this.running === 0 && !this.hasReady && !this.isPaused;
  }
}
