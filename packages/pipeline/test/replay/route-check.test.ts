import { PermanentError, type Offset } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { refuseChangedPayload } from '@strandline/core/mistakes';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { z } from 'zod';
import type { Handler, PipelineOptions } from '../../../delivery/src/config/options.js';
import { event, recordingLog } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';
import { route } from '../../src/api/routing/route.js';

const pass = (milliseconds = 3_000): Promise<unknown> => vi.advanceTimersByTimeAsync(milliseconds);
const STRICT = z.object({ currency: z.string() });
const GOOD = { currency: 'EUR' };

let source: ScriptedLog;
let sql: MemorySqlStore;
let storage: Map<string, Offset>;
let pipelines: Pipeline[];
let cleared: string[];
let handled: string[];

const note: Handler = ({ key, id }) => void handled.push(key + id);
const onReplayStart = ({ key = 'all' }): void => void cleared.push(key);
const strict = (schema: z.ZodType = STRICT): Handler =>
  route({ paid: note, noise: 'ignore' }, { schemas: { paid: schema, noise: STRICT }, unknown: 'fail' });

function define(options: object): Pipeline {
  const pipeline = definePipeline({
    name: 'shop',
    source,
    offsets: memoryOffsets({ storage }),
    deadLetters: sql.store({ state: false }),
    history: { payloads: true },
    log: recordingLog().log,
    ...('handle' in options && { onReplayStart }),
    ...options,
  } as unknown as PipelineOptions);
  pipelines.push(pipeline);
  return pipeline;
}

async function settled<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  await pass(10_000);
  return work;
}

/** Stops the earlier processes first. */
async function deploy(handle: Handler, options = {}): Promise<Pipeline> {
  await settled(Promise.all(pipelines.splice(0).map((one) => one.stop())));
  const owner = define({ handle, ...options });
  await settled(owner.start());
  return owner;
}

async function write(...events: [key: string, payload: object, type?: string][]): Promise<void> {
  for (const [key, payload, type = 'paid'] of events)
    source.append({
      ...event(key, source.head + 1),
      type,
      payload,
      payloadText: JSON.stringify(payload),
      payloadFormat: 'json',
    });
  await pass();
}

/** In another process. Resolves with the summary or the error. */
const rebuild = (options: object, request = {}): Promise<unknown> =>
  settled(
    define(options)
      .rebuild(request)
      .then(({ finished }) => finished),
  ).catch((error: unknown) => error);

const refusal = (text: string): object => ({
  code: 'REPLAY_INCOMPLETE',
  message: expect.stringContaining(text) as unknown,
});

beforeEach(() => {
  vi.useFakeTimers();
  source = Object.assign(new ScriptedLog([]), { outbox: () => Promise.resolve(null) });
  [sql, storage, pipelines, cleared, handled] = [new MemorySqlStore(), new Map<string, Offset>(), [], [], []];
});

afterEach(async () => {
  await settled(Promise.all(pipelines.map((one) => one.stop())));
  vi.useRealTimers();
});

describe('a new owner', () => {
  const old: Handler = (one, ctx) => {
    if (one.key === 'own') throw new PermanentError('no EVENT_TYPE for me');
    return strict()(one, ctx);
  };

  test("retries the keys that a route has refused, and no key that is the handler's to decide", async () => {
    await deploy(old);
    await write(['payload', {}], ['type', {}, 'refunded'], ['own', GOOD], ['payload', GOOD], ['own', {}]);
    await deploy(note);
    expect(handled.toSorted()).toEqual(['payload1', 'payload4', 'type2']);
  });

  test('retries a key whose stripped field would have been sent', async () => {
    const sending = { schema: z.object({}), handle: refuseChangedPayload };
    await deploy(route({ paid: sending }, { unknown: 'fail' }));
    await write(['a', GOOD], ['a', GOOD]);
    await deploy(note);
    expect(handled).toEqual(['a1', 'a2']);
  });

  test('tries each key only once, and leaves a skipped event alone', async () => {
    const first = await deploy(old);
    await write(['a', {}], ['a', {}]);
    await settled(first.deadLetters?.skip('a') ?? expect.fail());
    const second = await deploy(old);
    await pass(120_000);
    const letters = await settled(second.deadLetters?.list({}) ?? expect.fail());
    expect(letters).toMatchObject([
      { state: 'skipped', failure: { attempts: 1 } },
      { state: 'waiting', failure: { attempts: 2 } },
    ]);
  });

  test('leaves a key that an operator has parked, until the route has parked it again', async () => {
    const first = await deploy(old, { onFailure: 'halt' });
    await write(['a', {}]);
    await settled(first.control.park('a'));
    await deploy(note);
    expect(handled).toEqual([]);
    await settled((await deploy(old)).retryAll());
    await deploy(note);
    expect(handled).toEqual(['a1']);
  });
});

describe('a rebuild', () => {
  const EXPECTED =
    '2 events of type "paid" (payload.currency is missing), and 1 event of type "gone" (it has no route)';

  async function withOldEvents(): Promise<void> {
    await deploy(note);
    await write(['a', GOOD], ['b', {}], ['b', {}], ['c', {}, 'gone'], ['a', {}, 'noise']);
    handled = [];
  }

  test.each<[string, () => object, object?]>([
    ['a route', () => ({ handle: strict() })],
    ['a dry run', () => ({ handle: strict() }), { dryRun: true }],
    ['a loaded route', () => ({ load: () => ({ handle: strict(), onReplayStart }) })],
    [
      'a dry run of a loaded route',
      () => ({ load: () => ({ handle: strict(), onReplayStart }) }),
      { dryRun: true },
    ],
    ['a nested route', () => ({ handle: route({}, { unknown: strict() }) })],
    ['a named route', () => ({ handle: note, handlers: { next: strict() } }), { handler: 'next' }],
  ])('of all keys is refused, and leaves nothing behind: %s', async (_, options, request) => {
    await withOldEvents();
    expect(await rebuild(options(), request)).toMatchObject(refusal(EXPECTED));
    await write(['b', GOOD]);
    expect([cleared, handled, [...storage.keys()]]).toEqual([[], ['b6'], ['shop']]);
  });

  test('of some keys leaves out only those that would fail', async () => {
    await withOldEvents();
    const incompleteKeys = [
      { key: 'b', reason: expect.stringContaining('2 events of type "paid"') as unknown },
    ];
    for (const dryRun of [true, false])
      expect(await rebuild({ handle: strict() }, { keys: ['a', 'b'], dryRun })).toMatchObject({
        complete: false,
        incompleteKeys,
      });
    expect(await rebuild({ handle: strict() }, { keys: ['b'], allowIncomplete: true })).toMatchObject(
      refusal('2 events'),
    );
    await write(['b', GOOD]);
    expect([cleared, handled]).toEqual([['a'], ['a1', 'b6']]);
  });

  test.each([{}, { keys: ['skipped', 'discarded', 'parked', 'filtered', 'pending'] }])(
    'does not check the events that cannot stop it: %j',
    async (request) => {
      const filter = ({ key }: { key: string }): boolean => key !== 'filtered';
      const owner = await deploy(strict(), { filter });
      await write(
        ['skipped', {}],
        ['discarded', {}],
        ['parked', {}],
        ['parked', {}],
        ['filtered', {}],
        ['skipped', GOOD],
      );
      await settled(
        Promise.all([owner.deadLetters?.skip('skipped'), owner.deadLetters?.discard('discarded')]),
      );
      await settled(owner.stop());
      await write(['pending', {}]);
      expect(await rebuild({ handle: strict(), filter }, request)).toMatchObject({
        state: 'completed',
        complete: true,
        events: 1,
      });
    },
  );

  test("does not check a route inside the user's wrapper", async () => {
    await withOldEvents();
    const inner = strict();
    const convert: Handler = (one, ctx) => inner({ ...one, type: 'paid', payload: GOOD }, ctx);
    const proxy = new Proxy(inner, { apply: (_, __, args: Parameters<Handler>) => convert(...args) });
    for (const handle of [Object.assign(convert, inner), proxy])
      expect(await rebuild({ handle })).toMatchObject({ complete: true, events: 5 });
  });

  test('is refused by a schema that keeps throwing, and quotes nothing', async () => {
    await deploy(note);
    await write(['a', { secret: 'hidden' }]);
    const throwing = (times: number): Handler =>
      strict({
        '~standard': {
          validate: (value: unknown) =>
            (times -= 1) < 0 ? { value } : Promise.reject(new TypeError('hidden')),
        },
      } as never);
    const error = await rebuild({ handle: throwing(Infinity) });
    expect(error).toMatchObject(refusal('validation throws TypeError'));
    expect(String(error)).not.toContain('hidden');
    expect(await rebuild({ handle: throwing(1) })).toMatchObject({ complete: true });
  });
});
