import type { Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';
import { CHECK_INTERVAL, waitsForGroup } from './slow-keys.js';

/**
 * Milliseconds for which every key may wait in memory. A call may begin just before, and take a webhook's 30 s to time out. The
 * log is then still released within a minute.
 */
const LEAST_WAIT = 20_000;
/**
 * A key in backoff stays if its next call should end within this many milliseconds. The default retries take at most 51.1 s, so an
 * ordinary failure is parked or halted straight from memory. The rest of the minute is for the checkpoint.
 */
const LONGEST_WAIT = 52_000;

/** What the checks have seen of a strand. Times are in milliseconds. */
interface Wait {
  since: number;
  head: Strand['head'];
  /** That head has had to wait, and has not merely run. */
  hasWaited: boolean;
  /** For how long the present call has run, and the one before it. */
  running: number;
  lastCall: number;
}

/**
 * Finds the live keys that wait for an operator's hold, a backoff or their group while other keys flow. However few their events
 * are, they hold back the watermark, and with it the log of the whole server.
 *
 * Only a key's own wait counts. An event that has queued for ten minutes in a plain backlog, and then fails once, stays in memory.
 * The wait continues from one head to the next as long as each of them waits, as when a handler defers every event of a key.
 *
 * A wait is measured up to the latest success, and not up to now. So it stops growing when an outage begins, and that backlog stays
 * in the log. A hold is no sign of an outage, and needs no success.
 */
export class WaitingKeys {
  readonly #context: SessionContext;
  readonly #isHeldForWork: (key: string) => boolean;
  readonly #waits = new Map<Strand, Wait>();
  /** Counted in checks, so it stands during a pause, an outage and a stall of the process. */
  #now = 0;
  #flowedAt = -Infinity;
  #lastSuccess = 0;
  /** The position of the oldest unsettled event. The event itself may be large, and would outlast its place in the window. */
  #oldest: string | undefined;

  /** @param isHeldForWork see `ControlSync.isHeldForWork` */
  constructor(context: SessionContext, isHeldForWork: (key: string) => boolean) {
    this.#context = context;
    this.#isHeldForWork = isHeldForWork;
  }

  /** The keys that have waited too long. To be called every `CHECK_INTERVAL`, except while all keys wait. */
  check(): Strand[] {
    const { config, executor, gate } = this.#context;
    const { progress, strands } = executor;
    this.#now += CHECK_INTERVAL;
    if (gate.lastSuccess !== this.#lastSuccess || config.isRepairOnly === true) this.#flowedAt = this.#now;
    this.#lastSuccess = gate.lastSuccess;
    // While the watermark moves, a check costs no scan.
    const oldest = progress.oldest?.position;
    if (oldest !== undefined && oldest === this.#oldest)
      for (const strand of strands.filter(isNotQueued)) this.#watch(strand);
    this.#oldest = oldest;
    const overdue: Strand[] = [];
    for (const [strand, wait] of this.#waits) {
      if (strand.length === 0) this.#waits.delete(strand);
      else if (this.#isOverdue(strand, wait)) overdue.push(strand);
      else if (strand.state === 'running' || strand.state === 'stuck') wait.running += CHECK_INTERVAL;
    }
    return overdue;
  }

  /** For a strand that has just begun to wait. With long calls and short delays, no check would find it between two calls. */
  isOverdue(strand: Strand): boolean {
    const wait = this.#waits.get(strand);
    return wait !== undefined && strand.length > 0 && this.#isOverdue(strand, wait);
  }

  #watch(strand: Strand): void {
    if (this.#waits.has(strand)) return;
    strand.isWatched = true;
    this.#waits.set(strand, {
      since: this.#now,
      head: strand.head,
      hasWaited: false,
      running: 0,
      lastCall: 0,
    });
  }

  #isOverdue(strand: Strand, wait: Wait): boolean {
    const { key, state, head, group, dueAt } = strand;
    const waits = state === 'backoff' || state === 'held' || waitsForGroup(strand);
    if (head !== wait.head) {
      if (!wait.hasWaited) wait.since = this.#now;
      Object.assign(wait, { head, hasWaited: false, running: 0 });
    }
    wait.hasWaited ||= waits || strand.hasBackedOff;
    if (!waits) {
      if (state === 'halted' || (state === 'ready' && !wait.hasWaited)) this.#waits.delete(strand);
      return false;
    }
    if (wait.running > 0) [wait.lastCall, wait.running] = [wait.running, 0];
    const waited = this.#now - wait.since;
    if (state === 'held') return waited >= LEAST_WAIT && !this.#isHeldForWork(key);
    if (group !== undefined && this.#isGroupPassed(strand, group, waited)) return true;
    const untilNextCallEnds = dueAt - performance.now() + wait.lastCall;
    return this.#flowedAt - wait.since >= LEAST_WAIT && waited + untilNextCallEnds >= LONGEST_WAIT;
  }

  /**
   * Only other groups count here: a group that is alone at its limit has a plain backlog.
   *
   * For a failing group the wait counts from its first failure, so that its new events follow the old ones at once. The next owner
   * knows nothing of that group, and would give a slot to each event that it finds in the log.
   */
  #isGroupPassed({ state }: Strand, group: NonNullable<Strand['group']>, waited: number): boolean {
    const { executor, gate } = this.#context;
    if (state === 'backoff' && !group.isLimited && group.trouble === null) return false;
    const ago = (seconds = -Infinity): number => 1_000 * ((executor.groups?.seconds ?? 0) - seconds);
    const withoutFlow = ago(gate.groups?.troubles.othersFlowedAt(group));
    const failing = group.failures > 0 ? ago(group.failingSince) : 0;
    return withoutFlow <= waited && Math.max(waited, failing) - withoutFlow >= LEAST_WAIT;
  }
}

/** Whether a live strand runs or waits, and does not just queue for its first call. */
function isNotQueued(strand: Strand): boolean {
  const { origin, state, hasBackedOff } = strand;
  return (
    origin === 'log' && state !== 'halted' && (state !== 'ready' || hasBackedOff || waitsForGroup(strand))
  );
}
