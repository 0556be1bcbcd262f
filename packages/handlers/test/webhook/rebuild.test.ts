import type { HandlerContext } from '@strandline/core';
import { Webhook } from 'standardwebhooks';
import { describe, expect, it, vi } from 'vitest';
import { webhook, webhookBatch } from '../../src/webhook/index.js';
import { context, event, SECRET } from './fixtures.js';
import { TestReceiver } from './test-receiver.js';

const replayRun = { id: 'r1', rebuilds: 'shop', isRebuild: true } as const;
const REBUILD = { replay: true, replayRun };
const PENDING = { replay: false, replayRun };
const OVERTAKEN = { replay: false, replayRun: { ...replayRun, isOvertaken: true } } as const;
const PLAIN = { replay: true, replayRun: { id: 'r2', rebuilds: null } };

describe.each(['envelope', 'batch', 'payload'] as const)('a rebuild with the format %s', (format) => {
  async function send(
    ...calls: Partial<HandlerContext>[]
  ): Promise<{ received: TestReceiver['received']; warnings: unknown[] }> {
    await using receiver = await TestReceiver.listen();
    const options = { url: receiver.url('/'), secret: SECRET };
    const handle = format === 'batch' ? webhookBatch(options) : webhook({ ...options, body: format });
    const warn = vi.fn<(fields: object, message: string) => void>();
    const given = format === 'batch' ? [event()] : event();
    for (const call of calls)
      await handle(given as never, context({ ...call, log: { ...context().log, warn } }));
    await handle.close();
    return { received: receiver.received, warnings: warn.mock.calls.map(([, message]) => message) };
  }

  it('adds its run only to the events that it repeats or that those have overtaken, and keeps their ids', async () => {
    const { received } = await send({}, REBUILD, PENDING, PLAIN, OVERTAKEN);
    const runs = received.map(({ body, headers }) => {
      const [signed] = [new Webhook(SECRET).verify(body, headers as Record<string, string>)].flat();
      return format === 'payload' ? headers['strandline-rebuild'] : (signed as { rebuild?: string }).rebuild;
    });
    expect(runs).toEqual([undefined, 'r1', undefined, undefined, 'r1']);
    const rest = received.map(({ body, headers }) => [
      body.replace('"rebuild":"r1",', ''),
      headers['webhook-id'],
      headers['idempotency-key'],
    ]);
    expect(rest).toEqual(rest.map(() => rest[0]));
  });

  it.each([
    ['live events and a plain replay', [{}, PLAIN], []],
    ['a rebuild', [REBUILD, REBUILD, PENDING], ['drops it']],
  ])('has the right warnings for %s', async (_, calls, texts) => {
    expect((await send(...calls)).warnings).toEqual(
      texts.map((text) => expect.stringContaining(text) as unknown),
    );
  });
});
