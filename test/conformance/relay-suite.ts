import { readFileSync, writeFileSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { readerOf, TcpProxy, testDatabase, TestLog, uniqueName, waitUntil } from '@strandline/test-kit';
import type { Destination, Received, TestBroker } from '@strandline/test-kit/brokers';
import * as strandline from 'strandline';
import {
  definePipeline,
  memoryOffsets,
  type BrokerRelay,
  type Pipeline,
  type PipelineOptions,
} from 'strandline';
import type { Finding } from 'strandline/adapter';
import { memorySource, runPipeline, testContext, testEvent, type TestEventOptions } from 'strandline/testing';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { CommandFolder, CONFIG } from '../integration/shared/strandline-command.js';

const KEYS = 12;
const TRACE = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, tracestate: 'vendor=1' };
const QUICK_RETRIES = { initialDelay: 5, maxDelay: 100 };
const MODES = [
  ['single events', {}],
  ['batches of one key', { batch: { max: 5 } }],
  ['batches across keys', { batch: { across: 'keys' } }],
] as const;

type Versions = Record<string, number[]>;

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index);

/** These versions of every key, the keys in turn. */
function eventsOf(first: number, last: number): TestEventOptions[] {
  return range(first, last).flatMap((version) =>
    range(1, KEYS).map((key) => ({ key: `k${String(key)}`, type: 'ok', payload: { version } })),
  );
}

function upTo(last: number): Versions {
  return Object.fromEntries(range(1, KEYS).map((key) => [`k${String(key)}`, range(1, last)]));
}

/** The versions of each key, in the order of their arrival. */
export function versionsOf(messages: readonly Received[]): Versions {
  const versions: Versions = {};
  for (const { headers, body } of messages)
    (versions[headers['key'] ?? ''] ??= []).push(
      (JSON.parse(body.toString()) as { version: number }).version,
    );
  return versions;
}

/** The messages that a consumer applies if it ignores those whose `idempotencyKey` it has seen. */
function firstArrivals(messages: readonly Received[]): Received[] {
  const seen = new Set<unknown>();
  return messages.filter(({ headers }) => seen.size < seen.add(headers['idempotencyKey']).size);
}

/** The payload, decoded as the guide describes. */
function payloadOf({ headers, body }: Received): Buffer | null {
  const encoding = headers['payloadEncoding'];
  if (encoding === 'null') return null;
  if (encoding === 'empty') return Buffer.alloc(0);
  return encoding === 'base64' ? Buffer.from(body.toString(), 'base64') : body;
}

/** The results of a relay's checks, by check. */
export async function diagnose(relay: BrokerRelay): Promise<Record<string, Finding>> {
  const findings = await relay.diagnose({
    pipeline: 'test',
    signal: new AbortController().signal,
    log: new TestLog(),
  });
  return Object.fromEntries(findings.map((finding) => [finding.check, finding]));
}

/** The findings other than passes, as lines. */
export async function complaints(relay: BrokerRelay): Promise<string> {
  const signal = new AbortController().signal;
  const findings = await relay.diagnose({ pipeline: 'test', signal, log: new TestLog() });
  return findings
    .flatMap(({ result, check, found }) => (result === 'pass' ? [] : `${result} ${check} ${found}`))
    .join('\n');
}

/**
 * Expects that two keys wait through more failures than they have attempts, with the cause in the status, and are delivered
 * after `mend`.
 */
export async function expectOutage(
  handle: BrokerRelay,
  cause: RegExp,
  mend?: () => Promise<unknown>,
): Promise<void> {
  const events = [1, 2].flatMap((version) =>
    ['a', 'b'].map((key) => ({ key, payload: { version, pad: 'x'.repeat(10_000) } })),
  );
  const source = memorySource(events);
  await using pipeline = await startPipeline({ source, handle, retry: QUICK_RETRIES });
  await waitUntil(
    `a key has failed more than ten times, with ${String(cause)}`,
    () =>
      pipeline
        .details()
        .failing.some(({ attempt, error }) => attempt > 11 && cause.test(JSON.stringify(error))),
    { deadlineMs: 60_000 },
  );
  expect(pipeline.totals().exhausted).toBe(0);
  if (mend === undefined) return;
  await mend();
  await untilSettled(pipeline, events.length);
}

async function startPipeline(
  options: Omit<PipelineOptions, 'name' | 'offsets' | 'batch'> & { batch?: object },
): Promise<Pipeline> {
  const pipeline = definePipeline({
    name: uniqueName(),
    offsets: memoryOffsets(),
    log: new TestLog(),
    ...options,
  } as unknown as PipelineOptions);
  await pipeline.start();
  return pipeline;
}

function untilSettled(pipeline: Pipeline, count: number): Promise<boolean> {
  const handled = (): number => pipeline.totals().succeeded;
  return waitUntil(`${String(count)} events are settled`, () => handled() >= count, {
    progress: handled,
    deadlineMs: 40_000,
  });
}

/**
 * The cases that every relay must pass. Messages are read with the broker's own client.
 *
 * @returns the broker, for further cases of the file
 */
export function relaySuite<Broker extends TestBroker>(start: () => Promise<Broker>): () => Broker {
  let broker: Broker;
  let restarted: Destination;
  const relayOf = (options: object): BrokerRelay => strandline[broker.factory](options as never);

  beforeAll(async () => {
    vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
    vi.stubEnv('METADATA_SERVER_DETECTION', 'none');
    broker = await start();
    // Created early: a quorum queue does not come back if RabbitMQ is killed just after its declaration.
    restarted = await broker.destination();
  });

  afterAll(async () => {
    vi.unstubAllEnvs();
    await (broker as Broker | undefined)?.[Symbol.asyncDispose]();
  });

  test('the key, id, type, headers and trace context reach the consumer, whatever their characters', async () => {
    const destination = await broker.destination();
    const texts = [
      'plain',
      ' a b ',
      'ключ 🔑',
      'a.b*>#',
      '100%41',
      'line\r\nNats-Rollup: all',
      '\u0000\uffff',
      'x'.repeat(300),
      '',
    ];
    const own = { ...TRACE, tenant: 'é\n', CC: ['other'], 'Nats-Msg-Id': 'same', 'a b': null };
    const headersText = JSON.stringify(own, null, 1).replace('{', '{"big": 9007199254740993,');
    const events = texts.flatMap((text) =>
      [1, 2].map((payload) => ({
        id: `${text}${String(payload)}`,
        key: text,
        type: text,
        headersText,
        payload,
      })),
    );
    const handle = relayOf({ ...destination.options(), copyHeaders: ['tenant', 'big'] });
    expect((await runPipeline({ handle }, events)).failed).toEqual([]);

    const messages = await destination.receive();
    const text = ({ headers }: Received, name: string): string => decodeURIComponent(headers[name] ?? '');
    for (const key of texts) {
      const ofKey = messages.filter((message) => text(message, 'key') === key);
      expect(ofKey.map((message) => [text(message, 'id'), text(message, 'eventType')])).toEqual([
        [`${key}1`, key],
        [`${key}2`, key],
      ]);
      expect(ofKey[0]?.group).toBe(ofKey[1]?.group);
    }
    expect(new Set(messages.map(({ group }) => group)).size).toBe(texts.length);
    for (const { headers } of messages) {
      expect(headers).toMatchObject({ ...TRACE, big: '9007199254740993' });
      expect(decodeURIComponent(headers['tenant'] ?? '')).toBe(own.tenant);
      expect(JSON.parse(headers['headers'] ?? '')).toMatchObject(own);
      expect(headers['headers']).toContain('9007199254740993');
    }
  });

  test('every payload arrives unchanged, and one that is too large fails by itself', async () => {
    const destination = await broker.destination();
    const large = 'x'.repeat(Math.floor(broker.tooManyBytes * 0.6));
    const payloads = [
      null,
      '',
      'null',
      ' <é> &amp; 🔑\r\n',
      '\u0001\ufffe',
      Buffer.from([0, 255]),
      Buffer.alloc(0),
      large,
      large,
    ];
    const events = payloads.map((payload, index): TestEventOptions => ({
      key: String(index),
      payload,
      payloadFormat: Buffer.isBuffer(payload) ? 'bytes' : 'text',
    }));
    const oversized = ['1', 'x'.repeat(broker.tooManyBytes), '3'].map((payloadText) => ({
      key: 'large',
      payloadText,
    }));
    const { failed, blocked } = await runPipeline({ handle: relayOf(destination.options()) }, [
      ...oversized,
      ...events,
    ]);

    expect(failed).toMatchObject([
      { event: { id: '2' }, error: { code: 'BROKER_TOO_LARGE', name: 'PermanentError' } },
    ]);
    expect(blocked.map(({ id }) => id)).toEqual(['3']);
    const messages = firstArrivals(await destination.receive());
    const of = (key: string): unknown[] =>
      messages
        .filter(({ headers }) => headers['key'] === key)
        .map((message) => payloadOf(message)?.toString('hex'));
    expect(payloads.map((_, index) => of(String(index)))).toEqual(
      payloads.map((payload) => [payload === null ? undefined : Buffer.from(payload).toString('hex')]),
    );
    expect(of('large')).toEqual(['31']);
  });

  test.each(MODES)(
    '%s: no event passes a rejected one of its key, and other keys continue',
    async (_, mode) => {
      const destination = await broker.selectiveDestination();
      const events = eventsOf(1, 4);
      // The first event of k1, the second of k2 and the last of k3.
      for (const index of [0, KEYS + 1, 3 * KEYS + 2]) events[index] = { ...events[index], type: 'held' };
      const retry = { ...QUICK_RETRIES, attempts: Infinity };
      await using pipeline = await startPipeline({
        source: memorySource(events),
        handle: destination.relay,
        retry,
        ...mode,
      });
      await untilSettled(pipeline, events.length - 8);
      await waitUntil('the rejected events have been retried', () => pipeline.totals().retries >= 6);
      expect(versionsOf(await destination.receive())).toEqual({
        ...upTo(4),
        k1: undefined,
        k2: [1],
        k3: [1, 2, 3],
      });

      await destination.accept();
      await untilSettled(pipeline, events.length);
      expect(versionsOf(await destination.receive())).toEqual(upTo(4));
    },
  );

  test('deduplication drops another attempt at an event, and nothing else', async () => {
    const destination = await broker.destination();
    const relay = relayOf(destination.options());
    const event = testEvent({ id: '1', payload: 1 });
    const replay = (id: string): object => ({
      pipeline: 'again',
      replay: true,
      replayRun: { id, rebuilds: null },
    });
    const row = { id: '1', position: 'snapshot:1' };
    const deliveries = [
      [event, {}],
      [event, { pipeline: 'other' }],
      [event, replay('first')],
      [event, replay('second')],
      [testEvent({ id: '1', payload: 1, table: 'tenant.outbox' }), {}],
      [testEvent({ id: '1', payload: 1, position: '2' }), {}],
      [testEvent({ ...row, payload: 1 }), {}],
      [testEvent({ ...row, payload: 2 }), {}],
    ] as const;
    for (const sessionId of ['before a crash', 'after it'])
      for (const [one, context] of deliveries) await relay(one, testContext({ ...context, sessionId }));
    await relay.close();
    expect(await destination.receive()).toHaveLength(deliveries.length * (broker.deduplicates ? 1 : 2));
  });

  test('a missing destination fails events and doctor, until it is created', async () => {
    const destination = await broker.destination();
    await using folder = new CommandFolder();
    await using db = await testDatabase();
    writeFileSync(folder.file(CONFIG), '');
    writeFileSync(
      folder.file('strandline.yaml'),
      `name: ${db.name}
source: { postgres: { url: '${db.url}', outbox: { preset: strandline } } }
offsets: { file: { directory: offsets } }
handle: { ${broker.factory}: ${JSON.stringify(destination.options())} }`,
    );
    const failedChecks = async (): Promise<string[]> => {
      const { stdout } = await folder.ask(['doctor', '--json', '--config', 'strandline.yaml']);
      const { pipelines } = JSON.parse(stdout) as {
        pipelines: { findings: (Finding & { place: string })[] }[];
      };
      return pipelines.flatMap(({ findings }) =>
        findings.flatMap(({ place, result, check }) =>
          place === 'handler' && result === 'fail' ? check : [],
        ),
      );
    };
    expect(await failedChecks()).toEqual([]);
    await destination.remove();
    expect(await failedChecks()).toEqual(['broker-destination']);

    const relay = relayOf(destination.options());
    const event = testEvent({ key: 'k1', payload: { version: 1 } });
    await expect(relay(event, testContext())).rejects.toMatchObject({
      code: 'BROKER_UNROUTABLE',
      transient: true,
    });
    await destination.create();
    await relay(event, testContext());
    await relay.close();
    expect(versionsOf(await destination.receive())).toEqual({ k1: [1] });
  });

  test('a connection that goes silent times out and is replaced', async () => {
    const destination = await broker.destination();
    await using proxy = await TcpProxy.start(broker.server.url);
    const source = memorySource(eventsOf(1, 1));
    const handle = relayOf({ ...destination.options(proxy.url), timeout: '2s' });
    await using pipeline = await startPipeline({ source, handle, retry: QUICK_RETRIES });
    await untilSettled(pipeline, KEYS);
    proxy.freeze();
    proxy.freezeNewOnes();
    source.append(...eventsOf(2, 3));
    await waitUntil('a message times out', () => pipeline.totals().retries > 0);
    proxy.thaw();
    await untilSettled(pipeline, 3 * KEYS);
    expect(versionsOf(firstArrivals(await destination.receive()))).toEqual(upTo(3));
  });

  test('the config that init writes survives SIGKILL, and each replay reaches the consumer', async () => {
    const destination = await broker.destination();
    await using proxy = await TcpProxy.start(broker.server.url);
    await using db = await testDatabase();
    await using folder = new CommandFolder();
    const { flags, env } = destination.init(proxy.url);
    writeFileSync(folder.file(CONFIG), '');
    const own = ['--url', db.url, '--name', db.name, '--role', readerOf(db.name), '--out', CONFIG, '--force'];
    const init = await folder.ask(['init', ...own, '--create-table', '--apply', ...flags], env);
    expect(init.stdout, init.stderr).toContain('The setup is finished.');
    const variables = {
      ...env,
      ...(parseEnv(readFileSync(folder.file('.env.strandline'), 'utf8')) as Record<string, string>),
    };
    const insert = (first: number, last: number): Promise<unknown> =>
      db.pool.query(
        `insert into strandline_outbox (key, type, payload)
         select 'k' || k, 'ok', jsonb_build_object('version', v)
         from generate_series($1::int, $2::int) v, generate_series(1, $3::int) k order by v, k`,
        [first, last, KEYS],
      );
    const arrived = (count: number): Promise<boolean> =>
      waitUntil(
        `${String(count)} events have arrived`,
        async () => firstArrivals(await destination.receive()).length >= count,
        { everyMs: 50, deadlineMs: 40_000 },
      );

    const first = folder.start(['run'], { env: variables });
    await first.says('ready: running');
    // With a slow network, the process is killed between a message and its acknowledgement.
    proxy.delay(100);
    await insert(1, 5);
    await arrived(1);
    await first.kill();
    proxy.delay(0);
    await insert(6, 6);
    const second = folder.start(['run'], { env: variables });
    await arrived(6 * KEYS);
    second.child.kill('SIGTERM');
    expect(await second.exitCode(), second.stderr).toBe(0);
    const live = [...(await destination.receive())];
    // moto forgets a deduplication id once its message is consumed.
    const isExact = broker.deduplicates && broker.factory !== 'relaySns';
    expect(versionsOf(isExact ? live : firstArrivals(live))).toEqual(upTo(6));

    const runs = new Set<string | undefined>();
    for (let before = live.length; runs.size < 2; before += 6 * KEYS) {
      const replay = await folder.ask(['replay', '--from', 'earliest', '--yes'], variables);
      expect(replay.code, replay.stderr).toBe(0);
      const replayed = (await destination.receive()).slice(before);
      expect(versionsOf(replayed)).toEqual(upTo(6));
      expect(runs).not.toContain(replayed[0]?.headers['replay']);
      runs.add(replayed[0]?.headers['replay']);
    }
  });

  test('a broker restart opens the circuit breaker, and delivery resumes by itself', async () => {
    const destination = restarted;
    await using proxy = await TcpProxy.start(broker.server.url);
    const source = memorySource(eventsOf(1, 5));
    proxy.delay(20);
    await using pipeline = await startPipeline({ source, handle: relayOf(destination.options(proxy.url)) });
    await untilSettled(pipeline, KEYS);
    if (broker.isEmulator) {
      // An emulator forgets its queues, so the consumer first takes everything that was acknowledged.
      proxy.cut();
      await destination.receive();
    }
    await broker.server.kill();
    source.append(...eventsOf(6, 7));
    await waitUntil('the breaker opens', () => pipeline.status().breaker?.state === 'open');
    expect(await diagnose(relayOf(destination.options()))).toMatchObject({
      'broker-reachable': { result: 'fail' },
    });
    await broker.server.start();
    if (broker.isEmulator) await destination.create();
    proxy.mend();
    proxy.delay(0);

    await untilSettled(pipeline, 7 * KEYS);
    expect(versionsOf(firstArrivals(await destination.receive()))).toEqual(upTo(7));
  });

  return () => broker;
}
