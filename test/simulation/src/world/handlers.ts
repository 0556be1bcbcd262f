import {
  DeferError,
  eventsIn,
  markAsSharing,
  PermanentError,
  type BatchContext,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import { allowFor, exempt } from '../exemptions.js';
import type { Wait } from '../scenario.js';
import { byKey, succeededOf, SUCCESS, type CallResult } from './call-result.js';
import type { Row } from './log.js';
import type { Member } from './member.js';
import { PUT_BACK, sharedOf, SharingInbox } from './sharing-inbox.js';
import type { World } from './world.js';

/** One handler call. */
export interface Call {
  readonly member: Member;
  /** These two shrink when a shared transaction is abandoned. */
  events: readonly OutboxEvent[];
  rows: readonly Row[];
  readonly ctx: HandlerContext;
  readonly began: number;
  /** The number of its ownership session. */
  readonly session: number;
  /** The delay that it asks of its group, or null. */
  readonly throttle: number | null;
  /** Its group does not answer. */
  readonly hangs: boolean;
  /** It began during a search for an event that crashes the process. */
  readonly isSuspect: boolean;
  /** What the failing effect of a shared transaction gives to its own `ctx.retryAfter`. */
  delay?: Parameters<HandlerContext['retryAfter']>;
}

/** The share of the calls with reported failures that also throw. */
const REPORT_AND_THROW = 0.3;
const DEFAULT_ATTEMPTS = 10;

/** The handler of one process. It draws the behaviour of each call, and reports the call to the checks. */
export class Handlers {
  readonly #world: World;
  readonly #member: Member;
  readonly #inbox: SharingInbox | null;
  /** Keys that have failed by themselves, and so may spend attempts. */
  readonly #blamed = new Set<string>();
  /** For each row, the keys of the last batch that threw with it. They may be waiting for its next call. */
  readonly #suspects = new Map<Row, readonly string[]>();
  /** The attempt of each row's last call, and the ownership session of that call. */
  readonly #attempts = new Map<Row, { readonly attempt: number; readonly session: number }>();

  constructor(world: World, member: Member) {
    this.#world = world;
    this.#member = member;
    this.#inbox = world.scenario.sharing === undefined ? null : new SharingInbox(world);
    if (this.#inbox !== null) markAsSharing(this.handle, this.#inbox);
  }

  readonly handle = (input: OutboxEvent | readonly OutboxEvent[], ctx: HandlerContext): unknown =>
    this.handleBatch(eventsIn(input), ctx);

  readonly handleBatch = (events: readonly OutboxEvent[], ctx: HandlerContext): unknown => {
    const { clock, destination, log, promises, scenario } = this.#world;
    // A process that has just died runs no further handler.
    if (this.#member.isDead) return new Promise(() => undefined);
    const rows = events.map((event) => log.rowOf(event));
    const [head] = rows;
    const nth = head === undefined ? 0 : promises.startsOf(head);
    const acrossKeys = this.#inbox === null ? scenario.batching?.acrossKeys : scenario.grouping === undefined;
    const groups = acrossKeys && head !== undefined ? byKey(rows).values() : [rows];
    for (const group of groups) promises.started(this.#member, this.#member.mayNotStart, group);
    const { unsettled, breaker, suspecting: isSuspect } = this.#member.pipeline.status();
    promises.holds(unsettled, scenario.options.window);
    this.#checkOverlap(rows);
    this.#checkBatch(rows, ctx.attempt);
    if (head !== undefined) this.#checkAttempt(head, ctx.attempt, rows.length > 1);
    const [session, throttle] = [promises.seen.terms, destination.throttleOf(head?.group ?? '')];
    const hangs = destination.hanging.has(head?.group ?? '');
    const call = {
      member: this.#member,
      events,
      rows,
      ctx,
      began: clock.now,
      session,
      throttle,
      hangs,
      isSuspect,
    };
    this.#inbox?.started(call);
    this.#world.groups?.started(call, breaker?.openings ?? 0);
    this.#world.waits?.started(call);
    // The breaker takes a timeout for a failure, whatever the call does afterwards.
    if (scenario.unattended?.kind === 'outage' && scenario.options.handlerTimeout < Infinity)
      ctx.signal.addEventListener('abort', () => {
        this.#member.threshold.failed(byKey(rows).keys(), clock.now);
      });
    this.#world.calls.add(call);
    return this.#work(call, nth);
  };

  /** Another process may still run one of these keys only if it has been told to stop, or cannot know that it must. */
  #checkOverlap(rows: readonly Row[]): void {
    const { calls, promises } = this.#world;
    for (const { member, rows: running, ctx } of calls) {
      const shared = rows.find((row) => running.some(({ event }) => event.key === row.event.key));
      if (shared === undefined || member.isDead) continue;
      if (!exempt('overlapWithFormerOwner', member.stream?.isCut === true || ctx.signal.aborted))
        promises.broken ??= `promise 2: two processes run handlers of key ${shared.event.key} at once`;
    }
  }

  #checkBatch(rows: readonly Row[], attempt: number): void {
    const { promises, scenario } = this.#world;
    const max =
      this.#inbox?.size() ??
      Math.min(scenario.options.batch, scenario.batching?.acrossKeys?.maxBytes ?? Infinity);
    if (rows.length > max) promises.broken ??= `a batch has ${String(rows.length)} events`;
    const healthy = attempt > 1 ? rows.find(({ event }) => !this.#blamed.has(event.key)) : undefined;
    if (healthy !== undefined)
      promises.broken ??= `the healthy key ${healthy.event.key} has spent an attempt`;
  }

  /** An event keeps its attempts when it moves between the log, the window and the table, until they are used up. */
  #checkAttempt(row: Row, attempt: number, isShared: boolean): void {
    const { promises, scenario } = this.#world;
    // Elsewhere operators and the splitting of batches reset them. The schedules of waits have a check of their own.
    if (scenario.burst === undefined || scenario.options.batch > 1 || scenario.waits !== undefined) return;
    const session = promises.seen.terms;
    const last = this.#attempts.get(row);
    const limit = scenario.burst.retry.attempts ?? DEFAULT_ATTEMPTS;
    if (!isShared) this.#attempts.set(row, { attempt, session });
    if (last?.session === session && last.attempt < limit && attempt <= last.attempt)
      promises.broken ??= `attempts are forgotten: row ${String(row.n)} has attempt ${String(attempt)} after ${String(last.attempt)}`;
  }

  #work(call: Call, nth: number): unknown {
    const { destination, draws, scenario, isQuiet } = this.#world;
    const { behaviour, poison, hanging } = scenario;
    const n = call.rows[0]?.n ?? 0;
    if (!isQuiet && hanging?.row === n && hanging.call === nth) return this.#hang(call, false);
    if (call.hangs) return this.#timeOut(call);
    const wait = isQuiet ? undefined : scenario.waits?.[call.rows[0]?.event.key ?? ''];
    if (wait !== undefined && (wait.how !== 'defers once' || nth === 0)) return this.#wait(call, wait);
    const drawn = draws.unit('handler', n, nth);
    const fatal = isQuiet ? undefined : call.rows.find((row) => row.n === poison);
    if (fatal !== undefined) {
      destination.needOperator.add(fatal.event.key);
      this.#world.die(this.#member);
      return new Promise(() => undefined);
    }
    const style = draws.unit('handler time', n, nth);
    const slow = scenario.grouping?.slow[call.rows[0]?.group ?? ''];
    // A call that hangs ends as a success, so it cannot carry a 429.
    if (!isQuiet && style > 1 - behaviour.hangs && call.throttle === null)
      return this.#hang(call, drawn < 0.5);
    // Not earlier: a failure may call `ctx.retryAfter`, which is a mistake in a call that succeeds.
    const result = this.#drawResult(call, drawn, nth);
    if (slow === undefined && style < behaviour.answersAtOnce) return this.#endNow(call, result);
    return new Promise((resolve, reject) => {
      this.#world.clock.answer(this.#member, slow ?? style * behaviour.longest, () => {
        this.#end(call, result);
        if (result.thrown === null) resolve(undefined);
        else reject(result.thrown);
      });
    });
  }

  #drawResult(call: Call, drawn: number, nth: number): CallResult {
    const { rows, throttle } = call;
    const inbox = sharedOf(call) && this.#inbox;
    const { destination, draws, scenario, isQuiet } = this.#world;
    const n = rows[0]?.n ?? 0;
    const culprit = this.#culpritOf(call, nth);
    if (throttle !== null && culprit !== undefined) {
      retryAfter(call, throttle, { rateLimited: 'group' });
      const thrown = new Error('too many requests of this group');
      return inbox?.resultOf(call, new Map([[culprit, thrown]]), nth) ?? { ...SUCCESS, thrown };
    }
    const failures = destination.refusals(rows);
    if (failures.size === 0 && !isQuiet && culprit !== undefined) {
      const error = this.#failure(culprit.event.key, drawn, call);
      if (error !== null) failures.set(culprit, error);
    }
    if (inbox) return inbox.resultOf(call, failures, nth);
    const [error] = failures.values();
    if (error === undefined) return SUCCESS;
    const reports = scenario.batching?.reports ?? 0;
    const style = draws.unit('report', n, nth);
    if (style >= reports) return { ...SUCCESS, thrown: error };
    return { reported: failures, thrown: style < reports * REPORT_AND_THROW ? error : null };
  }

  #culpritOf({ rows }: Call, nth: number): Row | undefined {
    return rows[Math.floor(this.#world.draws.unit('culprit', rows[0]?.n ?? 0, nth) * rows.length)];
  }

  #failure(key: string, drawn: number, call: Call): Error | null {
    const { behaviour, unattended } = this.#world.scenario;
    const defers = unattended?.defers ?? 0;
    if (drawn < behaviour.fails * behaviour.permanently) {
      this.#world.destination.needOperator.add(key);
      return new PermanentError('never');
    }
    if (drawn < behaviour.fails * 0.6 && this.#inbox !== null) retryAfter(call, 5);
    if (drawn < behaviour.fails) return new Error('not now');
    if (drawn < 1 - defers) return null;
    if (drawn < 1 - defers / 2) return new DeferError(20);
    retryAfter(call, 20, { rateLimited: 'pipeline' });
    return new Error('too many requests');
  }

  #endNow(call: Call, result: CallResult): unknown {
    this.#end(call, result);
    if (result.thrown !== null) throw result.thrown;
    return undefined;
  }

  #wait(call: Call, { how, delay, takes }: Wait): Promise<void> {
    return new Promise((_, reject) => {
      this.#world.clock.answer(this.#member, takes, () => {
        const isDeferral = how === 'defers' || how === 'defers once';
        const thrown = isDeferral ? new DeferError(delay) : new Error('not yet');
        if (!isDeferral) retryAfter(call, delay, how === 'is limited' ? { rateLimited: 'key' } : {});
        this.#end(call, { ...SUCCESS, thrown });
        this.#world.waits?.waits(call, delay, isDeferral);
        reject(thrown);
      });
    });
  }

  /** The call fails at its client's timeout, or when its signal aborts. */
  #timeOut(call: Call): Promise<void> {
    const { calls, clock, scenario } = this.#world;
    return new Promise((_, reject) => {
      const fail = (): void => {
        const thrown = Object.assign(new Error('no answer'), { code: 'ETIMEDOUT' });
        if (calls.has(call)) this.#end(call, { ...SUCCESS, thrown });
        reject(thrown);
      };
      clock.answer(this.#member, scenario.grouping?.lasting?.timeout ?? 0, fail);
      call.ctx.signal.addEventListener('abort', fail);
    });
  }

  /** The call ends when the faults are over or, if `heeds`, when its signal aborts. */
  #hang(call: Call, heeds: boolean): Promise<void> {
    const { clock, hung, scenario } = this.#world;
    const culprit = sharedOf(call) && this.#culpritOf(call, 0);
    let result = SUCCESS;
    const keys = (culprit ? [culprit] : call.rows).flatMap((row) => {
      const others = this.#suspects.get(row) ?? [];
      return allowFor('sharedBatch', others.length > 1) ? others : [row.event.key];
    });
    const entry = { member: this.#member, call, keys, end: (): void => undefined };
    hung.add(entry);
    this.#world.promises.failed(this.#member, call.rows);
    // This may come after `handlerTimeout`, as it does if the inbox has waited for a connection.
    if (culprit)
      clock.answer(this.#member, scenario.behaviour.longest, () => {
        if (!hung.has(entry)) return;
        result = { reported: new Map(call.rows.map((row) => [row, PUT_BACK])), thrown: null };
        this.#inbox?.abandon(call, culprit);
      });
    return new Promise((resolve, reject) => {
      entry.end = () => {
        if (!hung.delete(entry)) return;
        this.#end(call, result);
        resolve();
      };
      if (!heeds) return;
      call.ctx.signal.addEventListener('abort', () => {
        if (result !== SUCCESS) entry.end();
        if (!hung.delete(entry)) return;
        const thrown = new Error('aborted');
        this.#end(call, { ...SUCCESS, thrown });
        reject(thrown);
      });
    });
  }

  #end(call: Call, result: CallResult): void {
    const { events, rows, ctx } = call;
    this.#world.calls.delete(call);
    const groups = byKey(rows);
    const [{ threshold }, { now }] = [this.#member, this.#world.clock];
    const hasSucceeded = result.thrown === null && result.reported.size === 0;
    this.#world.groups?.ended(call, hasSucceeded);
    this.#world.waits?.ended(call, hasSucceeded);
    if (hasSucceeded) threshold.succeeded(call.began, now);
    else threshold.failed(groups.keys(), now);
    this.#inbox?.ended(call, result);
    for (const [index, row] of rows.entries()) {
      const event = events[index];
      const error = result.reported.get(row);
      if (event !== undefined && error !== undefined && this.#inbox === null)
        (ctx as BatchContext).fail(event, error);
      if (error !== undefined || (result.thrown !== null && groups.size === 1))
        this.#blamed.add(row.event.key);
      if (result.thrown !== null && this.#inbox === null) this.#suspects.set(row, [...groups.keys()]);
    }
    for (const group of groups.values()) {
      const succeeded = succeededOf(group, result);
      this.#world.promises.ended(
        this.#member,
        succeeded.length > 0 ? succeeded : group,
        succeeded.length > 0,
        call.isSuspect,
      );
    }
  }
}

function retryAfter(call: Call, ...delay: Parameters<HandlerContext['retryAfter']>): void {
  if (sharedOf(call) === undefined) call.ctx.retryAfter(...delay);
  else call.delay = delay;
}
