import {
  copyEvent,
  originalOf,
  type BatchContext,
  type HandlerContext,
  type OutboxEvent,
} from '@strandline/core';
import type { AbortWatch } from './abort-watch.js';
import type { OpenTransaction } from './database.js';
import type { Inbox } from './inbox.js';

/** Thrown to roll back a transaction whose effect has reported a failed event. It is caught in this file. */
const ROLL_BACK = new Error('The effect reported a failed event.');

/**
 * Runs a batch in one transaction. If the effect reports failures, the transaction is rolled back and run again without
 * those events and the later events of their keys. Deleting their records instead would be faster, but would commit
 * whatever the effect had already done for them.
 */
export async function runBatch<Tx>(
  inbox: Inbox<Tx>,
  events: readonly OutboxEvent[],
  ctx: HandlerContext,
  effect: (tx: Tx, events: readonly OutboxEvent[], ctx: BatchContext) => unknown,
): Promise<void> {
  const failed = new Set<string>();
  let current: AbortWatch | undefined;
  const observed = observingFailures(ctx, failed, () => current?.isAborted === true);
  let remaining = events;
  const apply = async (tx: Tx, fresh: readonly OutboxEvent[], { abort }: OpenTransaction): Promise<void> => {
    current = abort;
    // Copies, because an effect may change its events or sort its array, and may have to run again.
    await effect(tx, fresh.map(copyEvent), observed);
    const healthy = withoutFailed(remaining, failed);
    if (healthy.length === remaining.length) return;
    remaining = healthy;
    throw ROLL_BACK;
  };
  while (remaining.length > 0) {
    try {
      await inbox.run(remaining, ctx, apply);
      return;
    } catch (error) {
      if (error !== ROLL_BACK) throw error;
    }
  }
}

/** Identifies an event by value, because `ctx.fail` also accepts a copy of it. */
function nameOf(event: OutboxEvent): string {
  const { position, id } = originalOf(event);
  return JSON.stringify([position, id]);
}

function withoutFailed(events: readonly OutboxEvent[], failed: ReadonlySet<string>): readonly OutboxEvent[] {
  if (failed.size === 0) return events;
  const blockedKeys = new Set<string>();
  return events.filter((event) => {
    if (failed.has(nameOf(event))) blockedKeys.add(event.key);
    return !blockedKeys.has(event.key);
  });
}

/** The context's members are lazy getters over private fields, so it can be neither spread nor inherited from. */
function observingFailures(
  ctx: HandlerContext & Partial<BatchContext>,
  failed: Set<string>,
  isAborted: () => boolean,
): BatchContext {
  const fail = (event: OutboxEvent, error: unknown): void => {
    // A context that a test has built by hand may lack it.
    if (ctx.fail === undefined) throw error;
    // The abort has closed the connection, so the error is not the event's. The call fails with the reason instead.
    // The signal would not do: a retry with an allowance outlasts it, and would commit the failed event.
    if (isAborted()) return;
    ctx.fail(event, error);
    failed.add(nameOf(event));
  };
  return new Proxy(ctx as BatchContext, {
    get(target, name): unknown {
      if (name === 'fail') return fail;
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
