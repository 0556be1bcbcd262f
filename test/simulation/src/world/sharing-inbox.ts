/*
 * Some schedules of delivery, overflow, groups and rebuilds have an inbox with `shareTransactions`. It keeps changing the size and
 * number of its calls, commits a prefix, fails for one event or for all, and abandons effects that hang. The pipeline must follow
 * these rules:
 *
 * - An event may spend an attempt only on its own failure, and must then run alone.
 * - A failing group gets single events.
 * - Only the hanging key waits for an abandoned call.
 */
import {
  callRecordOf,
  DeferError,
  inboxWait,
  isInboxWait,
  type SharedCall,
  type Sharing,
} from '@strandline/core';
import { groupOf } from '../groups/limits.js';
import { byKey, succeededOf, SUCCESS, type CallResult } from './call-result.js';
import type { Call } from './handlers.js';
import type { Row } from './log.js';
import type { World } from './world.js';

/** Stands for a row that is put back among the reported ones. */
export const PUT_BACK = new Error('put back');
/** Milliseconds for which the inbox keeps its size and its number of calls. */
const PACE_LASTS = 15;
/** Milliseconds after which a slow call lets another one start. */
const SLOW_CALL = 1_000;
/** Milliseconds for which the pipeline remembers a group without work. */
const REMEMBERED = 5_000;

/** Undefined for an ordinary call. */
export function sharedOf({ ctx }: Call): SharedCall | undefined {
  return callRecordOf(ctx)?.shared;
}

/** What an inbox with `shareTransactions` makes of a call in one process, and the rules for the calls that it gets. */
export class SharingInbox implements Sharing {
  readonly #world: World;
  /** How often each row has failed by its own fault. */
  readonly #failures = new Map<Row, number>();
  /** The rows that must run alone, each with the ownership session that knows it. */
  readonly #alone = new Map<Row, number>();
  /** The groups that have had no success since a shared transaction failed, with its session and the time. */
  readonly #failing = new Map<string, { readonly session: number; readonly at: number }>();

  constructor(world: World) {
    this.#world = world;
  }

  calls(): number {
    return this.#pick('calls');
  }

  size(): number {
    return this.#pick('sizes');
  }

  /** The call is not among those of the world yet. */
  started(call: Call): void {
    const { calls, clock, promises, scenario } = this.#world;
    const { rows, ctx, session } = call;
    const isShared = rows.length > 1;
    promises.seen.shared += Number(isShared);
    if (isShared !== (sharedOf(call) !== undefined))
      promises.broken ??= `a call has the wrong context: it has ${String(rows.length)} events`;
    const young = [...calls].filter(
      (one) => one.session === session && clock.now - one.began < SLOW_CALL - 1,
    );
    if (isShared && young.length >= this.calls() && scenario.faults.every(({ kind }) => kind !== 'skew'))
      promises.broken ??= `an inbox gets too many calls: it has ${String(young.length)} already`;
    const failing = this.#failing.get(groupOf(call));
    // Its breaker learns nothing from a shared transaction that fails.
    if (isShared && failing?.session === session && clock.now - failing.at < REMEMBERED)
      promises.broken ??= `a failing group shares a transaction: "${groupOf(call)}"`;
    for (const row of rows) {
      if (ctx.attempt > 1 + (this.#failures.get(row) ?? 0))
        promises.broken ??= `an event has spent an attempt without failing: row ${String(row.n)}`;
      // A released dead letter begins afresh.
      if (isShared && this.#alone.get(row) === session && promises.stateOf(row).letter === 'none')
        promises.broken ??= `a failed event does not run alone: row ${String(row.n)}`;
    }
  }

  /** How a shared transaction ends, given the effects that would fail. */
  resultOf({ rows, throttle }: Call, failures: ReadonlyMap<Row, Error>, nth: number): CallResult {
    const { draws, isQuiet, scenario } = this.#world;
    const style = draws.unit('report', rows[0]?.n ?? 0, nth);
    const from = (index: number): Map<Row, Error> => new Map(rows.slice(index).map((row) => [row, PUT_BACK]));
    const [failure] = failures;
    if (failure === undefined) {
      if (isQuiet || style > 0.3 || scenario.behaviour.fails === 0) return SUCCESS;
      if (style < 0.05) return { ...SUCCESS, thrown: inboxWait(20) };
      // Its time is over.
      return { reported: from(Math.ceil(rows.length * style * 2)), thrown: null };
    }
    const [culprit, error] = failure;
    const thrown = style < 0.25 ? new Error('the commit has failed') : null;
    if (style < 0.15 && throttle === null) return { ...SUCCESS, thrown };
    // The effects before the culprit run again and commit, except after a deadlock.
    return { reported: from(style > 0.75 ? 0 : rows.indexOf(culprit)).set(culprit, error), thrown };
  }

  /** Tells the pipeline, and notes which rows may spend an attempt and which must run alone. */
  ended(call: Call, result: CallResult): void {
    const { clock, groups, log } = this.#world;
    const { events, rows, session, delay } = call;
    const { reported, thrown } = result;
    const shared = sharedOf(call);
    for (const event of events) {
      const row = log.rowOf(event);
      const error = (shared === undefined ? thrown : reported.get(row)) ?? null;
      if (error === PUT_BACK) shared?.putBack([event]);
      else
        shared?.run(event, (_, ctx) => {
          if (error && delay) ctx.retryAfter(...delay);
        });
      if (error === null || error === PUT_BACK) continue;
      shared?.suspect(event, error);
      if ((shared === undefined || delay !== undefined) && !(error instanceof DeferError))
        this.#failures.set(row, (this.#failures.get(row) ?? 0) + 1);
    }
    for (const ofKey of byKey(rows).values()) {
      const applied = succeededOf(ofKey, result).length;
      const head = ofKey[applied];
      if (applied > 0) this.#failing.delete(groupOf(call));
      if (head === undefined || (thrown === null ? reported.get(head) === PUT_BACK : isInboxWait(thrown)))
        continue;
      this.#alone.set(head, session);
      if (applied === 0 && shared !== undefined && groups !== null)
        this.#failing.set(groupOf(call), { session, at: clock.now });
    }
  }

  /** Rolls back the transaction of an effect that hangs. From now on, the call has only the rows of that key. */
  abandon(call: Call, { event }: Row): void {
    const { promises } = this.#world;
    const culprit = call.events.find(({ id }) => id === event.id) ?? event;
    promises.seen.abandoned += 1;
    for (const [key, rows] of byKey(call.rows))
      if (key === event.key) call.rows = rows;
      else promises.ended(call.member, rows, false, call.isSuspect);
    call.events = [];
    sharedOf(call)?.abandon(culprit, new Error('too long'));
  }

  #pick(what: 'calls' | 'sizes'): number {
    const { clock, draws, scenario } = this.#world;
    const choices = scenario.sharing?.[what] ?? [];
    return choices[Math.floor(draws.unit(what, Math.floor(clock.now / PACE_LASTS)) * choices.length)] ?? 1;
  }
}
