import { route, routeEffect, type BatchContext, type HandlerContext, type OutboxEvent } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { expect, test } from 'vitest';

const batch = { across: 'keys' } as const;

test.each(['route', 'routeEffect'])(
  "in a batch, %s gives each route its event's idempotency key",
  async (kind) => {
    const keys: [string, string][] = [];
    const record = (event: OutboxEvent, ctx: HandlerContext): number =>
      keys.push([ctx.idempotencyKey, ctx.idempotencyKeyOf(event)]);
    const effect = routeEffect({ a: (_, event, ctx) => record(event, ctx) }, { unknown: 'fail' });
    const handle =
      kind === 'route'
        ? route({ a: record }, { unknown: 'fail' })
        : (events: readonly OutboxEvent[], ctx: BatchContext): Promise<void> => effect(null, events, ctx);
    const { failed } = await runPipeline({ batch, handle }, [
      { type: 'a', key: 'x' },
      { type: 'a', key: 'y' },
    ]);
    expect(failed).toEqual([]);
    expect(new Set(keys.map(([given]) => given)).size).toBe(2);
    for (const [given, expected] of keys) expect(given).toBe(expected);
  },
);

test("an error that is reported for one event does not quote another event's payload", async () => {
  const lines: string[] = [];
  const write = (fields: object, message: string): void => void lines.push(JSON.stringify([fields, message]));
  const log = { debug: write, info: write, warn: write, error: write, child: () => log };
  const handle = (events: readonly OutboxEvent[], ctx: BatchContext): void => {
    try {
      for (const { payloadText } of events) JSON.parse(payloadText ?? '');
    } catch (error) {
      for (const event of events) ctx.fail(event, error);
    }
  };
  const { handled } = await runPipeline({ batch, handle, log }, [
    { key: 'x', payloadText: '{}', payloadFormat: 'text' },
    { key: 'y', payloadText: 'hunter2', payloadFormat: 'text' },
  ]);
  expect(lines.join()).toContain('"key":"x"');
  expect(lines.join()).not.toContain('hunter2');
  expect(handled.map(({ key }) => key)).toEqual(['x']);
});
