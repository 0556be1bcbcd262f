import {
  RateLimiter,
  type FailingHead,
  type Group,
  type Groups,
  type Logger,
  type Strand,
} from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { MAX_TIMEOUT } from '../config/validation.js';
import { Destination } from './destination.js';
import { GroupTroubles, SLOW_CALL, type GroupCall } from './group-troubles.js';
import { Probes } from './probes.js';

/** Seconds. A group is forgotten after one to two such periods without work. */
const SWEEP_INTERVAL = 5;
/** Milliseconds for which a group rests after a long timeout, so that its keys can overflow before the next call holds the log. */
const AFTER_TIMEOUT = 1_000;
/** The longest wait of a new session, in milliseconds, for a call that the previous owner may just have made. */
const MAX_INHERITED_WAIT = 1_000;

/** What makes one group wait for a time. A healthy group without a rate limit has none of this. */
interface Restraint {
  readonly destination: Destination;
  readonly probes: Probes;
  /** The number of the probe that the next one waits for. */
  awaited: number | null;
  /** See `AFTER_TIMEOUT`. On the monotonic clock. */
  restsUntil: number;
  /** See `#doubtOthers`. */
  doubtedUntil: number;
  timer: NodeJS.Timeout | undefined;
  /** When the timer fires, on the monotonic clock. */
  dueAt: number;
}

export interface GroupGateOptions {
  readonly config: PipelineConfig;
  readonly groups: Groups;
  readonly log: Logger;
  readonly skips: boolean;
  /** Called when a group that has waited may start a call. */
  readonly dispatch: () => void;
}

/**
 * Gives each group a `Destination` of its own, with its circuit breaker, its rate limit and the delays that it is asked for, and
 * pauses the group while that allows no call.
 *
 * It also tells the outage of some groups from that of all. A group that begins to fail is a _suspect_ until a later call of
 * any group succeeds, which shows that the fault is its own. The pipeline's breaker opens only for suspects: as many as it takes
 * keys, or fewer if several groups fail and no other has had work lately. So one group never opens it.
 */
export class GroupGate {
  readonly troubles: GroupTroubles;
  readonly #options: GroupGateOptions;
  readonly #restraints = new WeakMap<Group, Restraint>();
  /** Each with the pipeline's number of its first failed call. */
  readonly #suspects = new Map<Group, number>();
  readonly #sweeper: NodeJS.Timeout;
  /** While it is set, no call starts, so that a takeover does not exceed the rate limit. */
  #startTimer: NodeJS.Timeout | undefined;
  #isDraining = false;
  #stopped = false;

  constructor(options: GroupGateOptions) {
    const { groups, config, dispatch } = options;
    const rateLimit = config.groups?.rateLimit;
    this.#options = options;
    this.troubles = new GroupTroubles(groups);
    const start = (): void => {
      this.#startTimer = undefined;
      dispatch();
    };
    if (rateLimit !== undefined)
      this.#startTimer = setTimeout(start, Math.min(MAX_INHERITED_WAIT, 1_000 / rateLimit));
    this.#sweeper = setInterval(() => {
      groups.seconds += 1;
      if (groups.seconds % SWEEP_INTERVAL !== 0) return;
      groups.sweep();
      for (const group of this.#suspects.keys())
        if (groups.get(group.name) !== group) this.#suspects.delete(group);
    }, 1_000).unref();
  }

  get hasStarted(): boolean {
    return this.#startTimer === undefined;
  }

  get hasUntried(): boolean {
    return this.#options.groups.hasUntried;
  }

  /** Whether a strand is ready that waits for nothing but its turn and its group's limits. */
  get hasWork(): boolean {
    return [...this.#options.groups.values()].some(
      (group) => group.hasReady && !onlyProbes(group) && this.destinationOf(group)?.isThrottled !== true,
    );
  }

  /** Whether the failures since the last success may be an outage of all groups. */
  get isWidespread(): boolean {
    const { config, groups } = this.#options;
    if (this.#suspects.size >= (config.breaker?.keys ?? Infinity)) return true;
    let failing = 0;
    for (const { isFailing, isDormant } of groups.values()) {
      if (isFailing) failing += 1;
      else if (!isDormant) return false;
    }
    return failing > 1 && this.#suspects.size > 0;
  }

  /** Milliseconds for which a suspect's breaker has been open; 0 if none is. */
  get suspectedFor(): number {
    return [...this.#suspects.keys()].reduce(
      (most, group) => Math.max(most, this.destinationOf(group)?.openFor ?? 0),
      0,
    );
  }

  isSuspect(group: Group): boolean {
    return this.#suspects.has(group);
  }

  /** Undefined while nothing has restrained the group. */
  destinationOf(group: Group | undefined): Destination | undefined {
    return group && this.#restraints.get(group)?.destination;
  }

  /** Makes a strand the next probe of its group, without the delay, if that group's breaker is open. */
  probeWith({ key, group }: Strand): void {
    const probes = this.probesOf(group);
    if (group !== undefined) this.#options.groups.prefer(group);
    if (probes === undefined || !group?.probe) return;
    probes.urgent = key;
    this.#update(group);
  }

  probesOf(group: Group | undefined): Probes | undefined {
    return group && this.#restraints.get(group)?.probes;
  }

  begin(group: Group): GroupCall {
    const hasRateLimit = this.#options.config.groups?.rateLimit !== undefined;
    const beganAt = this.#options.groups.seconds;
    if (!hasRateLimit && !this.#restraints.has(group)) return { group, call: (group.calls += 1), beganAt };
    const restraint = this.#restrain(group);
    const { destination, probes } = restraint;
    probes.began(destination.isOpen);
    // Takes the limiter's slot for this call, unless the wait for it has done so.
    destination.readyAt(performance.now());
    const call = destination.begin();
    restraint.awaited = destination.isOpen ? call : null;
    this.#update(group);
    return { group, call, beganAt };
  }

  /** @param inPipeline the call's number in the pipeline */
  succeeded(ended: GroupCall, inPipeline: number, head: FailingHead | undefined): void {
    const { group, call } = ended;
    this.troubles.succeeded(ended);
    if (this.#suspects.size > 0)
      for (const [suspect, firstCall] of this.#suspects)
        if (firstCall < inPipeline) this.#suspects.delete(suspect);
    const destination = this.destinationOf(group);
    if (destination === undefined) return;
    destination.succeeded(call, head);
    group.isFailing = destination.isOpen;
    if (!group.isFailing) this.#suspects.delete(group);
    this.#update(group, call);
  }

  /**
   * A call has failed in any way, or has timed out and may still be running.
   *
   * @param isOverdue it has exceeded `handlerTimeout`, or is reported as hung
   */
  troubled(ended: GroupCall, error: unknown, isOverdue: boolean): void {
    const { group, call } = ended;
    const before = group.trouble;
    this.troubles.failed(ended, error, isOverdue);
    if (group.trouble === 'hanging' && before !== 'hanging') this.#doubtOthers(ended);
    if (this.troubles.isSlow(ended)) this.#restrain(group).restsUntil = performance.now() + AFTER_TIMEOUT;
    this.#update(group, call);
  }

  /** Returns true if the failure is put down to an outage of the group. */
  failed(
    { group, call }: GroupCall,
    inPipeline: number,
    key: string,
    head: FailingHead,
    error: unknown,
  ): boolean {
    if (!group.isFailing && !head.isPoison) {
      group.isFailing = true;
      this.#suspects.set(group, inPipeline);
    }
    const isOutage = this.#restrain(group).destination.failed(call, key, head, error);
    this.#update(group);
    return isOutage;
  }

  /** Reports any other end of a call to the group's destination. */
  ended({ group, call }: GroupCall, how: 'ended' | 'withdrawn' | 'ignored'): void {
    this.destinationOf(group)?.[how](call);
    this.#update(group, call);
  }

  throttle(group: Group, delay: number): void {
    this.#restrain(group).destination.throttle(delay);
    this.#update(group);
  }

  /** Starts no more probes: the drain would have to wait for them. */
  drain(): void {
    this.#isDraining = true;
    for (const group of this.#options.groups.values())
      if (onlyProbes(group)) this.#options.groups.pause(group, true);
  }

  /** Wakes no more groups. */
  stop(): void {
    this.#stopped = true;
    clearInterval(this.#sweeper);
    clearTimeout(this.#startTimer);
    for (const group of this.#options.groups.values()) clearTimeout(this.#restraints.get(group)?.timer);
  }

  /**
   * Tenants often begin to hang together. The slot of A's first timeout would go to B, whose own call is about to time out, that one
   * to C, and so on, and all slots would be lost for a second timeout. So a group whose calls are as old, or are slow, starts no more
   * until one of them ends, or for as long as this one has taken.
   */
  #doubtOthers({ beganAt }: GroupCall): void {
    const { groups } = this.#options;
    const took = groups.seconds - beganAt;
    // The clock has whole seconds.
    const age = Math.max(1, Math.min(SLOW_CALL, took - 1));
    if (took === 0) return;
    for (const group of groups.values()) {
      if (group.trouble !== null || group.unproven === 0 || groups.seconds - group.unprovenSince < age)
        continue;
      this.#restrain(group).doubtedUntil = performance.now() + took * 1_000;
      this.#update(group);
    }
  }

  /**
   * Pauses the group until its destination allows a call, or lets it run.
   *
   * @param ended the number of a call that has ended or timed out
   */
  #update(group: Group, ended?: number): void {
    const restraint = this.#restraints.get(group);
    if (restraint === undefined || this.#stopped) return;
    const { destination, probes } = restraint;
    const now = performance.now();
    const readyAt = destination.readyAt(now, probes.urgent !== null);
    group.probe = destination.isOpen ? probes.next(null) : null;
    if (ended !== undefined) restraint.doubtedUntil = 0;
    if (ended === restraint.awaited || !destination.isOpen) restraint.awaited = null;
    const isBarred = this.#isDraining
      ? onlyProbes(group)
      : restraint.awaited !== null && probes.urgent === null;
    const dueAt = isBarred
      ? Infinity
      : Math.max(readyAt, group.trouble === 'hanging' ? restraint.restsUntil : restraint.doubtedUntil);
    this.#options.groups.pause(group, dueAt > now);
    if (dueAt === restraint.dueAt && dueAt > now) return;
    clearTimeout(restraint.timer);
    restraint.dueAt = dueAt;
    if (dueAt <= now || isBarred) return;
    const wake = (): void => {
      restraint.dueAt = NaN;
      this.#update(group);
      this.#options.dispatch();
    };
    restraint.timer = setTimeout(wake, Math.min(MAX_TIMEOUT, Math.ceil(dueAt - now)));
  }

  #restrain(group: Group): Restraint {
    const known = this.#restraints.get(group);
    if (known !== undefined) return known;
    const { config, log, skips } = this.#options;
    const rateLimit = config.groups?.rateLimit;
    const limits = {
      breaker: config.breaker,
      concurrency: Math.min(config.concurrency, group.concurrency),
      rateLimiter: rateLimit === undefined ? undefined : new RateLimiter(rateLimit),
    };
    const destination = new Destination(limits, log, group);
    const restraint = {
      destination,
      probes: new Probes(skips),
      awaited: null,
      restsUntil: 0,
      doubtedUntil: 0,
      timer: undefined,
      dueAt: NaN,
    };
    this.#restraints.set(group, restraint);
    return restraint;
  }
}

/** Whether the group's calls only find out if it has recovered. */
function onlyProbes({ probe, trouble }: Group): boolean {
  return probe !== null || trouble === 'hanging';
}
