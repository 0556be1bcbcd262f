import { StrandlineError } from '@strandline/core';
import { expect, test } from 'vitest';
import type { FinalState } from '../../src/operations/wait/event-states.js';
import { Waiters } from '../../src/operations/wait/waiters.js';
import { digestOf, HandledEvents, type EventName } from '../../../delivery/src/support/handled-events.js';
import { SILENT_LOG } from '../../../delivery/src/telemetry/logger.js';

function setUp(stateOf: (event: EventName) => FinalState | undefined = () => undefined) {
  const handled = new HandledEvents();
  const of = async <Event extends EventName>(events: readonly Event[]) => {
    await Promise.resolve();
    return new Map(
      events.flatMap((event) => {
        const state = stateOf(event);
        return state === undefined ? [] : [[event, state] as const];
      }),
    );
  };
  return { handled, waiters: new Waiters({ name: 'orders', log: SILENT_LOG }, { of }, handled) };
}

test('the owner answers from memory, until its session ends', async () => {
  const { handled, waiters } = setUp();
  const early = waiters.wait({ key: 'a', id: 1n });
  handled.add({ key: 'a', id: '1' });
  expect(await early).toEqual({ state: 'delivered' });
  expect(await waiters.wait({ key: 'a', id: 1, timeout: 0 })).toEqual({ state: 'delivered' });
  expect(await waiters.wait({ key: 'a1', id: '', timeout: 0 })).toEqual({ state: 'timeout' });
  handled.clear();
  expect(await waiters.wait({ key: 'a', id: 1, timeout: 0 })).toEqual({ state: 'timeout' });
});

test('the waiters are bounded, an abort frees one, and a stop rejects the rest', async () => {
  const { waiters } = setUp();
  const leaving = new AbortController();
  const left = waiters.wait({ key: 'a', id: 0, signal: leaving.signal });
  const others = Array.from({ length: 9_999 }, (_, id) => waiters.wait({ key: 'b', id }));
  await expect(waiters.wait({ key: 'c', id: 1 })).rejects.toMatchObject({ code: 'PIPELINE_WAITERS' });
  leaving.abort(new Error('gone'));
  await expect(left).rejects.toThrow('gone');
  const ended = Promise.allSettled([...others, waiters.wait({ key: 'c', id: 1 })]);
  waiters.close();
  const codes = (await ended).map((one) => one.status === 'rejected' && (one.reason as StrandlineError).code);
  expect(new Set(codes)).toEqual(new Set(['PIPELINE_STATE']));
});

test('a waiter outlasts an outage of the store, but not a permanent error', async () => {
  const errors: Error[] = [new StrandlineError('LETTERS_UNAVAILABLE', 'Down.', 'Wait.', { transient: true })];
  const { waiters } = setUp(() => {
    const error = errors.shift();
    if (error !== undefined) throw error;
    return 'parked';
  });
  expect(await waiters.wait({ key: 'a', id: 1 })).toEqual({ state: 'parked' });
  errors.push(new StrandlineError('LETTERS_SCHEMA', 'Missing.', 'Migrate.'));
  await expect(waiters.wait({ key: 'a', id: 1 })).rejects.toMatchObject({ code: 'LETTERS_SCHEMA' });
  await expect(waiters.wait({ key: 'a', id: 2 ** 53 })).rejects.toMatchObject({ code: 'PIPELINE_CONTROL' });
});

test('consecutive ids of similar keys have different digests', () => {
  const events = Array.from({ length: 300_000 }, (_, n) => ({ key: `k${String(n % 997)}`, id: String(n) }));
  expect(new Set(events.map(digestOf)).size).toBe(events.length);
});
