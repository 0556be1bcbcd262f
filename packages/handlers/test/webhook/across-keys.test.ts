import { DeferError, PermanentError, type BatchContext, type OutboxEvent } from '@strandline/core';
import { execFile } from 'node:child_process';
import type { ServerResponse } from 'node:http';
import { promisify } from 'node:util';
import { afterEach, describe, expect, it } from 'vitest';
import {
  webhook,
  webhookBatch,
  type BatchWebhookHandler,
  type BatchWebhookOptions,
} from '../../src/webhook/index.js';
import { context, event, failureOf, type TestContext } from './fixtures.js';
import { TestReceiver } from './test-receiver.js';

const REPORT = { 'content-type': 'application/vnd.strandline.failures+json; charset=utf-8' };

const made: BatchWebhookHandler[] = [];
afterEach(async () => {
  await Promise.all(made.splice(0).map((handler) => handler.close()));
});

function handlerFor(receiver: TestReceiver, options: Partial<BatchWebhookOptions> = {}): BatchWebhookHandler {
  const handle = webhookBatch({ url: receiver.url(), secret: null, ...options });
  made.push(handle);
  return handle;
}

/** The event's type is its path. */
const routed = (receiver: TestReceiver): BatchWebhookHandler =>
  handlerFor(receiver, { url: ({ type }) => receiver.url(`/${String(type)}`) });

/** Each event is written as `id` or `id>path`. The first letter of an id is its key. */
const batchOf = (...names: string[]): OutboxEvent[] =>
  names.map((name) => {
    const [id = '', type = null] = name.split('>');
    return event({ id, key: id.charAt(0), type });
  });

const requestsTo = ({ received }: TestReceiver, path = '/hook'): string[] =>
  received
    .filter((request) => request.path === path)
    .map(({ body }) => (JSON.parse(body) as { id: string }[]).map(({ id }) => id).join('+'));

function acrossKeys(attempt = 1): TestContext & BatchContext & { failed: Map<string, unknown> } {
  const failed = new Map<string, unknown>();
  const fail = ({ id }: OutboxEvent, error: unknown): void => void failed.set(id, error);
  return Object.assign(context({ attempt }), { acrossKeys: true, failed, fail });
}

const entry = (id: string, permanent?: boolean): object => ({
  idempotencyKey: `shop/public.outbox/${id}`,
  permanent,
});

describe('a handler that does not fit the option batch', () => {
  it('posts a single event as a batch of one, and fails if that is reported', async () => {
    await using receiver = await TestReceiver.listen();
    const handle = handlerFor(receiver);
    await handle(event({ id: 'a1' }) as never, context());
    expect(requestsTo(receiver)).toEqual(['a1']);

    receiver.react = (_, response) =>
      response.writeHead(409, REPORT).end(JSON.stringify({ failed: [entry('a2')] }));
    await expect(handle(event({ id: 'a2' }) as never, context())).rejects.toMatchObject({
      code: 'WEBHOOK_REJECTED',
    });
  });

  it('posts nothing if it is for single events and is given a batch', async () => {
    await using receiver = await TestReceiver.listen();
    const handle = webhook({ url: receiver.url(), secret: null });
    await expect(handle(batchOf('a1', 'a2') as never, context())).rejects.toMatchObject({
      code: 'WEBHOOK_CONFIG',
    });
    await handle.close();
    expect(receiver.received).toEqual([]);
  });
});

describe('a failure report', () => {
  it.each([
    [429, 'pipeline', ['a1+b1']],
    [503, undefined, ['a1+b1', 'c1']],
    [207, undefined, ['a1+b1', 'c1']],
  ])('with status %d does not hide Retry-After', async (status, rateLimited, requests) => {
    await using receiver = await TestReceiver.listen();
    receiver.react = ({ body }, response) =>
      body.includes('"b1"')
        ? response
            .writeHead(status, { ...REPORT, 'retry-after': '3' })
            .end(JSON.stringify({ failed: [entry('b1')] }))
        : response.end();
    const ctx = acrossKeys();
    await handlerFor(receiver, { max: 2 })(batchOf('a1', 'b1', 'c1'), ctx);
    expect([ctx.waits, ctx.rateLimited, requestsTo(receiver)]).toEqual([[3_000], [rateLimited], requests]);
    expect([...ctx.failed.keys()]).toEqual(status === 429 ? ['b1', 'c1'] : ['b1']);
    expect(ctx.failed.get('c1') instanceof DeferError).toBe(status === 429);
  });

  it.each([207, 409, 422, 500])(
    'with status %d fails the events that it names, and holds back their keys',
    async (status) => {
      await using receiver = await TestReceiver.listen();
      const failed = [entry('b2'), entry('b1'), entry('a1', true)];
      receiver.react = ({ body }, response) =>
        body.includes('"a1"')
          ? response.writeHead(status, REPORT).end(JSON.stringify({ failed }))
          : response.end();
      const ctx = acrossKeys();
      await handlerFor(receiver, { max: 4 })(batchOf('c1', 'a1', 'b1', 'b2', 'b3', 'd1'), ctx);
      expect(requestsTo(receiver)).toEqual(['c1+a1+b1+b2', 'd1']);
      expect([...ctx.failed.keys()]).toEqual(['a1', 'b1']);
      expect(ctx.failed.get('a1')).toBeInstanceOf(PermanentError);
      expect(ctx.failed.get('b1')).toMatchObject({ code: 'WEBHOOK_REJECTED', transient: true });
    },
  );

  it.each<[string, (response: ServerResponse) => unknown]>([
    ['is not JSON', (response) => response.end('secret')],
    ['has another shape', (response) => response.end('{"failed":["a1"]}')],
    ['names an unknown event', (response) => response.end(JSON.stringify({ failed: [entry('secret')] }))],
    ['is too large', (response) => response.end(`{"failed":[]}${' '.repeat(5_000_000)}`)],
    ['is cut off', (response) => response.write('{"failed":[]}', () => response.destroy())],
  ])('that %s settles nothing', async (_, answer) => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) => void answer(response.writeHead(207, REPORT));
    const ctx = acrossKeys();
    const error = await failureOf(handlerFor(receiver)(batchOf('a1', 'b1'), ctx));
    expect(error).toMatchObject({ code: 'WEBHOOK_REPORT', transient: true });
    expect([error.message.includes('secret'), ctx.failed.size]).toEqual([false, 0]);
  });

  it('that is malformed does not hide Retry-After', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) => response.writeHead(429, { ...REPORT, 'retry-after': '3' }).end('{');
    const ctx = acrossKeys();
    expect((await failureOf(handlerFor(receiver)(batchOf('a1'), ctx))).code).toBe('WEBHOOK_REPORT');
    expect([ctx.waits, ctx.rateLimited]).toEqual([[3_000], ['pipeline']]);
  });

  it('is refused within a small heap, however many entries or chunks it has', async () => {
    await using receiver = await TestReceiver.listen();
    const entries = `{"failed":[${'1,'.repeat(2_000_000)}1]}`;
    const chunks = `HTTP/1.1 409 Conflict\r\ncontent-type: ${REPORT['content-type']}\r\ntransfer-encoding: chunked\r\n\r\n${'1\r\n \r\n'.repeat(700_000)}0\r\n\r\n`;
    receiver.react = ({ path }, response) =>
      path === '/entries' ? response.writeHead(409, REPORT).end(entries) : response.socket?.end(chunks);
    const script = `
      import { webhookBatch } from '@strandline/handlers/webhook';
      const ctx = { signal: new AbortController().signal, attempt: 1, idempotencyKeyOf: () => 'a' };
      const send = (url) => webhookBatch({ url, secret: null })([${JSON.stringify(event())}], ctx);
      const results = await Promise.allSettled(process.argv.slice(1).map(send));
      console.log(results.map(({ reason }) => reason?.code).join());
      process.exit();`;
    const urls = ['/entries', '/entries', '/chunks'].map((path) => receiver.url(path));
    const { stdout } = await promisify(execFile)(
      process.execPath,
      ['--max-old-space-size=64', '--input-type=module', '--eval', script, ...urls],
      { cwd: import.meta.dirname },
    );
    expect(stdout.trim()).toBe('WEBHOOK_REPORT,WEBHOOK_REPORT,WEBHOOK_REPORT');
  }, 60_000);

  it('that is empty does not excuse an error status', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) => response.writeHead(500, REPORT).end('{"failed":[]}');
    expect((await failureOf(handlerFor(receiver)(batchOf('a1'), acrossKeys()))).code).toBe('WEBHOOK_STATUS');
  });

  it('needs its content type: any other 2xx settles the request', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) => response.writeHead(207).end(JSON.stringify({ failed: [entry('a1')] }));
    const ctx = acrossKeys();
    await handlerFor(receiver)(batchOf('a1'), ctx);
    expect(ctx.failed.size).toBe(0);
  });

  it('is thrown when the context cannot report', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) =>
      response.writeHead(409, REPORT).end(JSON.stringify({ failed: [entry('a1')] }));
    expect((await failureOf(handlerFor(receiver)(batchOf('a1'), context()))).code).toBe('WEBHOOK_REJECTED');
  });
});

describe('with a URL for each event', () => {
  it("each URL gets one request, unless a key's order needs another", async () => {
    await using receiver = await TestReceiver.listen();
    await routed(receiver)(batchOf('a1>x', 'b1>y', 'c1>x', 'd1>y', 'd2>x', 'e1>y'), acrossKeys());
    expect(requestsTo(receiver, '/y')).toEqual(['b1+d1+e1']);
    expect(requestsTo(receiver, '/x')).toEqual(['a1+c1', 'd2']);
    expect(receiver.received.at(-1)?.body).toContain('"d2"');
  });

  it('an unavailable destination fails only its own keys, whose later events are not sent elsewhere', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = ({ path }, response) => response.writeHead(path === '/down' ? 503 : 204).end();
    const ctx = acrossKeys();
    await routed(receiver)(batchOf('a1>down', 'a2>up', 'b1>up', 'b2>down', 'c1>down', 'd1>up'), ctx);
    expect([...ctx.failed.keys()]).toEqual(['a1', 'b2', 'c1']);
    expect(requestsTo(receiver, '/up').join('+')).toBe('b1+d1');
    expect(requestsTo(receiver, '/down')).toHaveLength(1);
  });

  it('a rate-limited origin defers its events', async () => {
    await using receiver = await TestReceiver.listen();
    receiver.react = (_, response) => response.writeHead(429, { 'retry-after': '600' }).end();
    const [handle, first, second] = [routed(receiver), acrossKeys(), acrossKeys()];
    await handle(batchOf('a1>x', 'b1>x'), first);
    await handle(batchOf('c1>x', 'd1>x'), second);
    expect([first.failed.size, first.rateLimited]).toEqual([2, ['key']]);
    expect([...second.failed.values()]).toEqual([expect.any(DeferError), expect.any(DeferError)]);
  });

  it.each([400, 500])(
    'status %d is thrown, so that the batch is split, and no accepted event is resent',
    async (status) => {
      await using receiver = await TestReceiver.listen();
      receiver.react = ({ body }, response) => response.writeHead(body.includes('"b1"') ? status : 204).end();
      const [handle, batch, ctx] = [routed(receiver), batchOf('a1>x', 'b1>y', 'c1>y'), acrossKeys()];
      expect((await failureOf(handle(batch, ctx))).code).toBe('WEBHOOK_STATUS');
      expect(ctx.failed.size).toBe(0);
      await handle(batch.slice(0, 2), ctx);
      expect([...ctx.failed.keys()]).toEqual(['b1']);
      expect(requestsTo(receiver, '/x')).toEqual(['a1']);
    },
  );
});

it('fills each request to a fixed URL, also after an event that cannot be sent', async () => {
  await using receiver = await TestReceiver.listen();
  const ctx = acrossKeys();
  const invalid = event({ id: 'x1', key: 'x', payloadText: '{' });
  await handlerFor(receiver, { max: 2 })([invalid, ...batchOf('ä1', 'b"1', 'x2', '😀', 'c1', 'd1')], ctx);
  expect([requestsTo(receiver), [...ctx.failed.keys()]]).toEqual([['ä1+b"1', '😀+c1', 'd1'], ['x1']]);
});

it('an event that cannot be sent fails alone, after the earlier events of its key', async () => {
  await using receiver = await TestReceiver.listen();
  const broken = event({ id: 'a2', key: 'a', payloadText: '{' });
  const ctx = acrossKeys();
  await handlerFor(receiver)([...batchOf('a1'), broken, ...batchOf('a3', 'b1')], ctx);
  expect(requestsTo(receiver)).toEqual(['a1+b1']);
  expect([...ctx.failed]).toMatchObject([['a2', { code: 'WEBHOOK_PAYLOAD' }]]);
});
