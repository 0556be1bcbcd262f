import { deferralOf, isRefusal } from '@strandline/core';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { configure } from '../../../../delivery/src/configure.js';
import type { PipelineOptions } from '../../../../delivery/src/config/options.js';
import { BatchCallContext } from '../../../../delivery/src/engine/batch-context.js';
import { handlerScope } from '../../../../delivery/src/engine/handler-context.js';
import { closeHandlers, openHandlers, type AnyHandler } from '../../../../delivery/src/engine/handlers.js';
import { event, FakeStore, recordingLog } from '../../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../../delivery/test/helpers/scripted-log.js';

const { log } = recordingLog();
const options = {
  name: 'shop',
  source: new ScriptedLog(),
  offsets: new FakeStore(),
  threads: 1,
  batch: { across: 'keys' },
  handle: new URL('./thread-router.mjs', import.meta.url),
} as unknown as PipelineOptions;
const config = configure(options);

beforeAll(() => openHandlers(config, log, new AbortController().signal));
afterAll(() => closeHandlers(config, log));

/** @param types by key */
function call(types: Record<string, string>, on = config): { ctx: BatchCallContext; ended: unknown } {
  const events = Object.entries(types).map(([key, type], n) => ({ ...event(key, n + 1), type }));
  const ctx = new BatchCallContext(events[0] ?? event('', 1), events, 1, handlerScope(on, log));
  return { ctx, ended: (on.handle as AnyHandler)(events, ctx) };
}

test('the main thread learns of progress during the call, and keeps it after an abort', async () => {
  const { ctx, ended } = call({ a: 'ok', b: 'hangs', c: 'ok' });
  await vi.waitUntil(() => ctx.hasProgress, { timeout: 20_000, interval: 5 });
  ctx.abort(new Error('timeout'));
  await ended;
  expect(ctx.succeededEvents().map(({ key }) => key)).toEqual(['a']);
  expect(ctx.failuresIn(ctx.events).map(({ error }) => deferralOf(error))).toEqual([0, 0]);
});

test('the main thread learns when a call waits for a connection, which does not end the call', async () => {
  const grouped = configure({
    ...options,
    batch: { max: 10 },
    groups: { by: () => 'acme' },
  } as unknown as PipelineOptions);
  await openHandlers(grouped, log, new AbortController().signal);
  onTestFinished(() => closeHandlers(grouped, log));
  const { ctx, ended } = call({ a: 'queued' }, grouped);
  const setQueued = vi.spyOn(ctx, 'setQueued');
  await ended;
  expect(setQueued.mock.calls).toEqual([[true], [false]]);
});

test("each event's delay and refusal reach the main thread with its failure", async () => {
  const { ctx, ended } = call({ a: 'refused', key: 'limited', b: 'other', pipeline: 'limited', c: 'ok' });
  await ended;
  const failures = ctx.failuresIn(ctx.events);
  expect(
    failures.map((one) => [one.event.key, one.notBefore, one.rateLimited, isRefusal(one.error)]),
  ).toEqual([
    ['a', 0, null, true],
    ['key', 5_000, 'key', false],
    ['pipeline', 5_000, 'pipeline', false],
    ['c', 0, null, false],
  ]);
  expect([ctx.didWork, ctx.ignoredCount]).toEqual([false, 1]);
});
