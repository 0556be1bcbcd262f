import { causesOf, readThrown, type Group, type Groups } from '@strandline/core';

/** A group keeps failing when this many of its calls have failed in a row. */
const FAILURES_IN_A_ROW = 3;
/** Seconds. A call that fails after this long has timed out, whatever its error says: it has cost a slot just as much. */
export const SLOW_CALL = 5;

/** A handler call of a group. */
export interface GroupCall {
  readonly group: Group;
  /** The number that its group has given it. */
  readonly call: number;
  /** In `Groups.seconds`. */
  readonly beganAt: number;
  /** See `CallRecord.setQueued`. */
  isQueued?: boolean;
}

/** Matches `TimeoutError`, `ETIMEDOUT`, `WEBHOOK_TIMEOUT` and the like. */
export function namesTimeout({
  name,
  code,
}: {
  readonly name: string;
  readonly code: string | null;
}): boolean {
  return /timed?_?out/i.test(`${name} ${code ?? ''}`);
}

/** Whether the error or one of its causes names a timeout. */
export function isTimeout(error: unknown): boolean {
  return [error, ...causesOf(error)].map(readThrown).some(namesTimeout);
}

/**
 * Decides from the outcomes of calls which groups are in trouble (see `Trouble`), and knows whether other groups flow.
 *
 *     (none) ──three calls fail in a row──► failing ◄──a call fails quickly── hanging
 *     (none), failing ──a call times out──► hanging
 *     failing, hanging ──a call succeeds──► (none)
 *
 * This is independent of the circuit breaker, which needs 10 failing keys: twenty tenants with five keys each open none.
 */
export class GroupTroubles {
  readonly #groups: Groups;
  readonly #errors = new WeakMap<Group, unknown>();
  /** The group of the latest success and when that call began, and the same time for the latest success of another group. */
  #flowing: string | null = null;
  #flowedAt = -Infinity;
  #otherFlowedAt = -Infinity;

  constructor(groups: Groups) {
    this.#groups = groups;
  }

  /** When the latest successful call of any other group began, in `Groups.seconds`. */
  othersFlowedAt({ name }: Group): number {
    return name === this.#flowing ? this.#otherFlowedAt : this.#flowedAt;
  }

  /** Undefined unless the group is in trouble, and one of its calls has failed since it was last forgotten. */
  errorOf(group: Group): unknown {
    return group.trouble === null ? undefined : this.#errors.get(group);
  }

  succeeded({ group, call, beganAt }: GroupCall): void {
    if (beganAt >= this.#flowedAt) {
      if (group.name !== this.#flowing) this.#otherFlowedAt = this.#flowedAt;
      this.#flowing = group.name;
      this.#flowedAt = beganAt;
    } else if (group.name !== this.#flowing) this.#otherFlowedAt = Math.max(this.#otherFlowedAt, beganAt);
    group.lastSuccess = Math.max(group.lastSuccess, call);
    this.#groups.succeeded(group);
  }

  /** @param isOverdue the call has exceeded `handlerTimeout`, or is reported as hung */
  failed(ended: GroupCall, error: unknown, isOverdue: boolean): void {
    const { group, call, beganAt } = ended;
    // A later call has succeeded, so the fault is that of one event.
    if (call <= group.lastSuccess) return;
    if (group.failures === 0) group.failingSince = beganAt;
    group.failures += 1;
    if (error !== undefined) this.#errors.set(group, error);
    if (isOverdue || this.hasTimedOut(ended, error)) this.#groups.setTrouble(group, 'hanging');
    // The calls that a hanging group still has may hang too, and must not fill the share of those that fail quickly.
    else if (group.trouble === 'hanging' ? group.unproven <= 1 : group.failures >= FAILURES_IN_A_ROW)
      this.#groups.setTrouble(group, group.hasHung && group.unproven > 1 ? 'hanging' : 'failing');
  }

  hasTimedOut(ended: GroupCall, error: unknown): boolean {
    return this.isSlow(ended) || isTimeout(error);
  }

  isSlow({ beganAt }: GroupCall): boolean {
    return this.#groups.seconds - beganAt >= SLOW_CALL;
  }
}
