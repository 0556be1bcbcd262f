import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { sendsEvents } from '@strandline/core';
import * as outbox from '@strandline/outbox';
import {
  definePipeline,
  memoryOffsets,
  relayKafka,
  relayNats,
  route,
  webhook,
  webhookBatch,
  type Handler,
  type Logger,
  type Pipeline,
  type PipelineOptions,
  type RebuildOptions,
  type ReplayOptions,
  type ReplaySummary,
} from 'strandline';
import { memorySource, type TestEventOptions } from 'strandline/testing';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { gate } from '../../delivery/test/helpers/fixtures.js';

const FOLLOW_UPS = expect.stringContaining('while ctx.replay was true') as string;
const ORDER = expect.stringContaining('has had live events after the start of this range') as string;
const THREAD = { threads: 1, handle: new URL('./follow-up-handler.mjs', import.meta.url) };
const EXECUTOR: outbox.Executor = { dialect: 'postgres', run: () => Promise.resolve() };
const EVENT = { key: 'a', type: 'next' };

/** The await shows whether the async context is followed. */
async function write(): Promise<void> {
  await turn();
  await outbox.insertEvent(EXECUTOR, EVENT);
}

class Shop {
  readonly source = memorySource();
  readonly logged: string[] = [];
  readonly pipeline: Pipeline;
  readonly #offsets = memoryOffsets();

  constructor(options: object) {
    const ignore = (): void => undefined;
    const warn = (_: object, message: string): void => void this.logged.push(message);
    const log: Logger = { debug: ignore, info: ignore, warn, error: warn, child: () => log };
    const common = { name: 'shop', source: this.source, offsets: this.#offsets, log, commitInterval: 1 };
    this.pipeline = definePipeline({
      ...common,
      ...(options as Pick<PipelineOptions, 'handle'>),
    });
    onTestFinished(() => this.pipeline.stop());
  }

  static async after(options: object, ...events: TestEventOptions[]): Promise<Shop> {
    const shop = new Shop(options);
    await shop.pipeline.start();
    await shop.deliver(
      ...(events.length > 0 ? events : ['a', 'b', 'a'].map((key) => ({ key, type: 'paid' }))),
    );
    return shop;
  }

  async deliver(...events: TestEventOptions[]): Promise<void> {
    const last = this.source.append(...events).at(-1)?.position;
    await vi.waitUntil(async () => (await this.#offsets.load('shop'))?.watermark === last, 30_000);
  }

  async replay(options: Partial<ReplayOptions> = {}): Promise<ReplaySummary> {
    return (await this.pipeline.replay({ from: 'earliest', ...options })).finished;
  }

  async rebuild(options: RebuildOptions = {}): Promise<ReplaySummary> {
    return (await this.pipeline.rebuild(options)).finished;
  }
}

describe('events that are written in a replay', () => {
  // The tests import the sources, so the build is another copy.
  const copy = createRequire(import.meta.url)('@strandline/outbox') as typeof outbox;

  const writers: [string, object][] = [
    ['a handler', { handle: write }],
    ['a batch', { handle: write, batch: { across: 'keys' } }],
    ['a route', { handle: route({ paid: write }, { unknown: 'fail' }) }],
    ['a loaded handler', { load: () => ({ handle: write }) }],
    ['a thread', THREAD],
    ['a batch in a thread', { ...THREAD, batch: { max: 2 } }],
    [
      'a query that begins in then',
      { handle: () => ({ then: (...ends: (() => void)[]) => write().then(...ends) }) },
    ],
    ['insertEvents', { handle: () => outbox.insertEvents(EXECUTOR, [EVENT]) }],
    ['emitEvent', { handle: () => outbox.emitEvent(EXECUTOR, EVENT, { prefix: 'shop' }) }],
    ['another copy of the package', { handle: () => copy.insertEvent(EXECUTOR, EVENT) }],
  ];

  test.each([
    ...writers,
    ['a handler that catches the error', { handle: () => write().catch(() => undefined) }],
  ])('%s: fails, and writes nothing', async (_, options) => {
    const shop = await Shop.after(options);
    const run = vi.spyOn(EXECUTOR, 'run');
    onTestFinished(() => void vi.restoreAllMocks());
    await expect(shop.replay()).rejects.toThrow('Put the call under if (!ctx.replay)');
    expect(run).not.toHaveBeenCalled();
    expect(shop.pipeline.details().mistakes ?? []).toEqual([]);
  });

  test.each(writers)("%s: with onMistake: 'warn', each replay warns once", async (_, options) => {
    const shop = await Shop.after({ ...options, onMistake: 'warn' });
    expect(shop.logged).toEqual([]);
    for (const logged of [[FOLLOW_UPS], [FOLLOW_UPS, FOLLOW_UPS]]) {
      expect(await shop.replay()).toMatchObject({ state: 'completed', retries: 0, warnings: [FOLLOW_UPS] });
      expect(shop.logged).toEqual(logged);
    }
    expect(shop.pipeline.details().mistakes ?? []).toEqual([]);
  });

  test('the application, a live handler and onReplayStart may write meanwhile', async () => {
    const [begun, mayEnd] = [gate(), gate()];
    const handle: Handler = async (_, ctx) => {
      if (!ctx.replay) return write();
      begun.open();
      await mayEnd.promise;
      await outbox.insertEvents(EXECUTOR, []);
    };
    const shop = await Shop.after({ handle, onReplayStart: write });
    const replayed = shop.rebuild({ key: 'a' });
    await begun.promise;
    await write();
    await shop.deliver({ key: 'b' });
    mayEnd.open();
    expect((await replayed).warnings).toBeUndefined();
  });

  test('work that outlasts the call which began it is not blamed on the replay', async () => {
    const mayWrite = gate();
    let background: Promise<void> | undefined;
    const handle: Handler = async (_, { replay }) => {
      if (replay && background === undefined) background = mayWrite.promise.then(write);
      else if (replay) {
        mayWrite.open();
        await background;
      }
    };
    expect((await (await Shop.after({ handle })).replay({ key: 'a' })).warnings).toBeUndefined();
  });

  test('no async context is followed before or after a replay, even if its handler never returns', async () => {
    const run = vi.spyOn(AsyncLocalStorage.prototype, 'run');
    onTestFinished(() => void vi.restoreAllMocks());
    const begun = gate();
    const handle: Handler = (_, { replay }) => (replay ? (begun.open(), gate().promise) : write());
    const shop = await Shop.after({ handle, drainTimeout: 10 });
    expect(run).not.toHaveBeenCalled();

    const replay = await shop.pipeline.replay({ from: 'earliest', key: 'a' });
    await begun.promise;
    await replay.stop();
    run.mockClear();
    await shop.deliver({ key: 'b' });
    expect(run).not.toHaveBeenCalled();
  });
});

describe('a replay to a destination that has had live events', () => {
  async function receiver(): Promise<{ url: string; secret: null }> {
    const server = createServer((request, response) => {
      request.resume().on('end', () => response.writeHead(204).end());
    }).listen(0, '127.0.0.1');
    onTestFinished(() => {
      server.close().closeAllConnections();
    });
    await once(server, 'listening');
    return { url: `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`, secret: null };
  }
  const wrapped = (send: Handler): Handler => {
    onTestFinished(() => (send as ReturnType<typeof webhook>).close());
    return (event, ctx) => send(event, ctx);
  };

  test.each<[string, boolean, (to: Awaited<ReturnType<typeof receiver>>) => object]>([
    ['a webhook', true, (to) => ({ handle: webhook(to) })],
    ['a batch', true, (to) => ({ handle: webhookBatch(to), batch: { across: 'keys' } })],
    ['a route', true, (to) => ({ handle: route({ paid: webhook(to) }, { unknown: 'fail' }) })],
    ['a wrapper', false, (to) => ({ handle: wrapped(webhook(to)) })],
    ['a thread', false, () => THREAD],
  ])('%s: warns once (a dry run too: %s)', async (_, inDryRun, options) => {
    const to = await receiver();
    const event = { key: 'a', type: 'paid', payload: to.url };
    const shop = await Shop.after(options(to), event, event);
    expect(await shop.replay()).toMatchObject({ state: 'completed', warnings: [ORDER] });
    expect(shop.logged).toEqual([ORDER]);
    expect((await shop.replay({ dryRun: true })).warnings).toEqual(inDryRun ? [ORDER] : undefined);
  });

  test('the relays are such destinations', () => {
    const kafka = relayKafka({ brokers: ['127.0.0.1:1'], topic: 'orders' });
    const nats = relayNats({ url: 'nats://127.0.0.1:1', subject: 'orders' });
    expect([kafka, nats, write].map(sendsEvents)).toEqual([true, true, false]);
  });

  test('says since when the pipeline is paused, and nothing of events that are still pending', async () => {
    const shop = await Shop.after({ handle: webhook(await receiver()) });
    const { paused } = await shop.pipeline.control.pause();
    shop.source.append({ key: 'a' }, { key: 'c' });
    expect((await shop.replay()).warnings).toEqual([expect.stringContaining(`paused since ${paused.at}`)]);
    for (const range of [{ from: { position: '3' } }, { key: 'c' }]) {
      const { events, warnings } = await shop.replay(range);
      expect([events > 0, warnings]).toEqual([true, undefined]);
    }
  });

  test('there is no warning for another handler, a route that sends nothing, or cleared keys', async () => {
    const send = webhook(await receiver());
    const handle = route({ paid: () => undefined, shipped: send }, { unknown: 'fail' });
    const shop = await Shop.after({ handle, handlers: { other: send } });
    expect((await shop.replay()).warnings).toBeUndefined();
    expect((await shop.replay({ handler: 'other' })).warnings).toBeUndefined();
    const cleared = await Shop.after({ handle: webhook(await receiver()), onReplayStart: () => undefined });
    expect((await cleared.rebuild()).warnings).toBeUndefined();
  });
});

test('a replay that can leave a key in an older state says so in its plan and its summary', async () => {
  const shop = await Shop.after({ handle: () => undefined, handlers: { other: () => undefined } });
  const older = [expect.stringContaining('can end in an older state') as string];
  for (const range of [{ type: 'paid' }, { to: { position: '1' } }]) {
    expect((await shop.pipeline.previewReplay({ from: 'earliest', ...range })).warnings).toEqual(older);
    expect((await shop.replay({ ...range, dryRun: true })).warnings).toEqual(older);
    expect((await shop.replay(range)).warnings).toEqual(older);
    expect((await shop.replay({ ...range, handler: 'other' })).warnings).toBeUndefined();
  }
  expect(shop.logged).toEqual([...older, ...older]);
});
