import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { Mistakes } from '../../../../delivery/src/config/mistakes.js';
import { CallOrigin } from '../../../../delivery/src/support/call-origin.js';
import { PipelineFilter } from '../../../../delivery/src/config/filter.js';
import { BatchCallContext } from '../../../../delivery/src/engine/batch-context.js';
import { handlerScope, CallContext } from '../../../../delivery/src/engine/handler-context.js';
import { route, routeEffect } from '../../../src/api/routing/route.js';
import type { Router } from '../../../src/api/routing/types.js';
import { event, recordingLog, keysOf } from '../../../../delivery/test/helpers/fixtures.js';
import { SessionHarness } from '../../../../delivery/test/helpers/session-harness.js';
import { pass, useManualClock } from '../../../../delivery/test/helpers/manual-clock.js';

const IGNORE = { unknown: 'ignore' } as const;
const scope = handlerScope(
  { mistakes: new Mistakes(false), name: 'shop', batch: undefined, replayRun: null },
  recordingLog().log,
);
const ofType = (type: string): Router => route({ [type]: () => undefined }, IGNORE);
const copyOf = (one: OutboxEvent): OutboxEvent => ({ ...one });

describe.each<[string, Router]>([
  ['a router', ofType('a')],
  ['routeEffect', (input, ctx) => routeEffect({ a: () => undefined }, IGNORE)(null, input, ctx)],
  ['a router inside another', route({}, { unknown: ofType('a') })],
  [
    'a filter',
    new PipelineFilter(({ type }) => type === 'a', new CallOrigin(), new Mistakes(false)).guard(() =>
      Promise.resolve(),
    ),
  ],
  [
    'a router of copies',
    (input, ctx) => ofType('a')('key' in input ? copyOf(input) : input.map(copyOf), ctx),
  ],
  ['a router with a copied context', (input, ctx) => ofType('a')(input, { ...ctx, signal: ctx.signal })],
  [
    'several routers',
    async (input, ctx) => {
      await Promise.all(['x', 'a', 'y'].map((type) => ofType(type)(input, ctx)));
    },
  ],
])('%s', (_, handle) => {
  test.each([
    ['a', true, 0],
    ['b', false, 1],
    ['bb', false, 2],
    ['bab', true, 2],
  ])('given the types %s did work: %s, and ignored %d', async (types, didWork, ignoredCount) => {
    const events = types.split('').map((type, n) => ({ ...event('k', n + 1), type }));
    const [head = event('k', 1)] = events;
    const isBatch = events.length > 1;
    const ctx = isBatch ? new BatchCallContext(head, events, 1, scope) : new CallContext(head, 1, scope);
    await handle(isBatch ? events : head, ctx);
    expect([ctx.didWork, ctx.ignoredCount]).toEqual([didWork, ignoredCount]);
  });
});

describe('ignored events in batches do not hide an outage', () => {
  useManualClock();
  const down = (): never => {
    throw new Error('down');
  };
  const effect = routeEffect({ a: down }, IGNORE);

  test.each<[string, Router]>([
    ['route', route({ a: down }, IGNORE)],
    ['routeEffect', (input, ctx) => effect(null, input, ctx)],
  ])('of %s', async (_, router) => {
    const handle = (input: unknown, ctx: HandlerContext): unknown =>
      router(
        (input as OutboxEvent[]).map((one) => ({ ...one, type: one.key.charAt(0) })),
        ctx,
      );
    const harness = await new SessionHarness().start({ batch: { across: 'keys' }, handle });
    harness.put(keysOf('', 50).flatMap((n) => [`a${n}`, `b${n}`]));
    await pass(2_000);
    expect(harness.session.dispatcher.gate.status().openings).toBeGreaterThan(0);
    await harness.stop();
  });
});
