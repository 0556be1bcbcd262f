import {
  PermanentError,
  StrandlineError,
  type HistoryRead,
  type Offset,
  type PipelineOffsets,
} from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import type { Handler, PipelineOptions } from '../../../delivery/src/config/options.js';
import { overlay } from '../../../delivery/src/support/overlay.js';
import { event, gate, recordingLog, STEADY } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';
import { KeyPlan } from '../../../recovery/src/key-replay/plan.js';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';

const HOUR = 3_600_000;
const pass = (milliseconds: number): Promise<unknown> => vi.advanceTimersByTimeAsync(milliseconds);

/** Processes of one pipeline with a history. Its handler sends a mail unless `ctx.replay` is set. */
class Cluster {
  readonly log = Object.assign(new ScriptedLog([]), { outbox: () => Promise.resolve(null) });
  readonly sql = new MemorySqlStore();
  readonly logs = recordingLog();
  readonly mails: string[] = [];
  readonly pipelines: Pipeline[] = [];
  /** Awaited by each live call. */
  beforeCall: (id: string) => unknown = () => undefined;
  readonly #storage = new Map<string, Offset>();

  offsets(): PipelineOffsets {
    return memoryOffsets({ storage: this.#storage });
  }

  define(options: Partial<PipelineOptions> = {}): Pipeline {
    const handle: Handler = async ({ id }, ctx) => {
      if (ctx.pipeline === 'shop') await this.beforeCall(id);
      if (!ctx.replay) this.mails.push(id);
    };
    const pipeline = definePipeline({
      name: 'shop',
      source: this.log,
      offsets: this.offsets(),
      deadLetters: this.sql.store({ state: false }),
      history: { payloads: true },
      retry: STEADY,
      log: this.logs.log,
      handle,
      onReplayStart: () => undefined,
      ...options,
    });
    this.pipelines.push(pipeline);
    return pipeline;
  }

  async start(options: Partial<PipelineOptions> = {}): Promise<Pipeline> {
    const owner = this.define(options);
    await owner.start();
    await pass(1_000);
    return owner;
  }

  async insert(keys: readonly string[]): Promise<void> {
    for (const key of keys) this.log.append(event(key, this.log.head + 1));
    await pass(1);
  }

  /** Rebuilds the keys in another process. Returns a function that gives the state. */
  rebuild(keys: readonly string[], options: Partial<PipelineOptions> = {}): () => unknown {
    let state: unknown = 'running';
    this.define(options)
      .rebuild({ keys })
      .then(({ finished }) => finished)
      .then(
        (summary) => (state = summary.state),
        (error: unknown) => (state = error),
      );
    return () => state;
  }
}

let cluster: Cluster;

beforeEach(() => {
  vi.useFakeTimers();
  cluster = new Cluster();
});

afterEach(async () => {
  const stopped = Promise.all(cluster.pipelines.map((pipeline) => pipeline.stop()));
  await pass(60_000);
  await stopped;
  vi.useRealTimers();
});

/** A rebuild needs a history, which an owner writes only with its first commit. */
async function recordOneEvent(): Promise<void> {
  const first = await cluster.start();
  await cluster.insert(['other']);
  await pass(1_000);
  await first.stop();
  cluster.mails.length = 0;
}

test('a rebuild neither repeats a mail nor waits for a long commitInterval', async () => {
  await recordOneEvent();
  await cluster.start({ commitInterval: HOUR });
  await cluster.insert(['a']);
  const state = cluster.rebuild(['a']);
  await pass(5_000);
  expect([state(), cluster.mails]).toEqual(['completed', ['2']]);
});

test('a rebuild does not repeat the mail of a call that was running when it began', async () => {
  await recordOneEvent();
  await cluster.start({ commitInterval: HOUR });
  const call = gate();
  cluster.beforeCall = () => call.promise;
  await cluster.insert(['a', 'a']);
  const state = cluster.rebuild(['a']);
  await pass(5_000);
  call.open();
  await pass(5_000);
  expect([state(), cluster.mails]).toEqual(['completed', ['2', '3']]);
});

test('a rebuild waits for as long as the offset store takes, and says so', async () => {
  await recordOneEvent();
  const [offsets, commits] = [cluster.offsets(), gate()];
  const commit: PipelineOffsets['commit'] = (...args) => commits.promise.then(() => offsets.commit(...args));
  await cluster.start({ offsets: overlay(offsets, { commit }) });
  await cluster.insert(['a']);
  const state = cluster.rebuild(['a']);
  await pass(90_000);
  expect(state()).toBe('running');
  expect(JSON.stringify(cluster.logs.lines)).toContain("waiting for the pipeline's owner to save");
  commits.open();
  await pass(5_000);
  expect([state(), cluster.mails]).toEqual(['completed', ['2']]);
});

test('a dead letter that is handled as the rebuild begins counts as handled, however late it is marked', async () => {
  const [store, marks, call] = [cluster.sql.store({ state: false }), gate(), gate()];
  const handled: typeof store.handled = (...args) => marks.promise.then(() => store.handled(...args));
  const owner = await cluster.start({ deadLetters: overlay(store, { handled }), onFailure: 'park' });
  cluster.beforeCall = () => Promise.reject(new PermanentError('The mail server is down.'));
  await cluster.insert(['a']);
  await pass(2_000);
  cluster.beforeCall = () => call.promise;
  await owner.retryAll();
  await pass(2_000);
  const state = cluster.rebuild(['a']);
  await pass(5_000);
  call.open();
  await pass(20_000);
  marks.open();
  await pass(5_000);
  expect([state(), cluster.mails]).toEqual(['completed', ['1']]);
});

test.each([false, true])(
  'a rebuild says which keys have an overtaken parked event (batch: %s)',
  async (isBatch) => {
    const owner = await cluster.start({ onFailure: 'park' });
    cluster.beforeCall = (id) => id !== '2' && Promise.reject(new PermanentError('The mail server is down.'));
    await cluster.insert(['a', 'a', 'a', 'b', 'b']);
    await pass(2_000);
    await owner.deadLetters?.skip('a');
    await pass(2_000);
    await owner.deadLetters?.retry({ key: 'a', state: 'skipped' });
    await pass(2_000);
    const refuseNew: Handler = (_, { replay }) => replay || Promise.reject(new PermanentError('Still down.'));
    cluster.rebuild(['a', 'b'], { handle: refuseNew });
    await pass(10_000);
    expect(
      JSON.stringify(cluster.logs.lines)
        .match(/rebuilt (without it|up to)/g)
        ?.toSorted(),
    ).toEqual(['rebuilt up to', 'rebuilt without it']);

    const calls: Record<string, string> = {};
    const handle: Handler = (input, { replay, replayRun }) => {
      for (const { id } of [input].flat())
        calls[id] = replay ? 'replayed' : replayRun?.isOvertaken ? 'overtaken' : 'new';
    };
    const state = cluster.rebuild(['a', 'b'], {
      handle,
      ...(isBatch && ({ batch: { max: 10 } } as object)),
    });
    await pass(10_000);
    expect([state(), calls]).toEqual([
      'completed',
      { 1: 'overtaken', 2: 'replayed', 3: 'overtaken', 4: 'new', 5: 'new' },
    ]);
  },
);

// An unanswered message may still arrive. If it is the first of its run, it would then clear the key's later effects.
test.each(['park', 'skip'] as const)(
  "a rebuild waits for a broker's answer to an event that has failed before (%s)",
  async (onFailure) => {
    await cluster.start({ onFailure });
    cluster.beforeCall = () => Promise.reject(new PermanentError('The message is too large.'));
    await cluster.insert(['a']);
    await pass(2_000);
    const outage = Object.assign(new Error('No answer.'), { isKnownOutage: true });
    const handle = vi.fn<Handler>().mockRejectedValueOnce(outage).mockRejectedValueOnce(outage);
    const state = cluster.rebuild(['a'], { handle });
    await pass(60_000);
    expect([state(), handle.mock.calls.length]).toEqual(['completed', 3]);
  },
);

test('the ids of runs sort by their start', async () => {
  await recordOneEvent();
  await cluster.insert(['sorted']);
  const runs: string[] = [];
  const handle: Handler = (_, { replayRun }) => void runs.push(replayRun?.id ?? '');
  for (let n = 0; n < 8; n += 1) {
    const keys = n % 2 === 0 ? {} : { keys: ['sorted'] };
    void cluster.define({ handle }).rebuild(keys);
    await pass(10_000);
  }
  expect(new Set(runs).size).toBe(8);
  expect(runs).toEqual(runs.toSorted());
});

test('a rebuild of many keys stays within the limits that the ports have promised', async () => {
  const keys = Array.from({ length: 2_400 }, (_, n) => `k${String(n)}`);
  const [store, offsets] = [cluster.sql.store({ state: false }), cluster.offsets()];
  const reports = vi.spyOn(offsets.instances, 'report');
  await cluster.start({ offsets });
  await cluster.insert(keys);
  await pass(1_000);
  const history = cluster.sql.history.store();
  const reads: HistoryRead[] = [];
  const read: typeof history.read = (pipeline, request) => {
    reads.push(request);
    return history.read(pipeline, request);
  };
  const deadLetters = overlay(store, { history: () => overlay(history, { read }) });
  const state = cluster.rebuild(keys, { deadLetters });
  await pass(6_000);
  expect(state()).toBe('completed');
  expect(Math.max(...reads.map((one) => one.keys?.length ?? 0))).toBe(1_000);
  const sizes = reports.mock.calls.map(([, { details }]) => JSON.stringify(details).length);
  expect(Math.max(...sizes)).toBeLessThan(64 * 1_024);
});

test('a group of keys reads the history once, although the owner releases the log meanwhile', async () => {
  await recordOneEvent();
  await cluster.insert(['other']);
  const [store, history] = [cluster.sql.store({ state: false }), cluster.sql.history.store()];
  let searches = 0;
  const read: typeof history.read = (pipeline, request) => {
    if (request.keys !== undefined && (searches += 1) === 1)
      vi.spyOn(cluster.log, 'reader').mockRejectedValueOnce(
        new StrandlineError('PG_HISTORY_GONE', 'Gone.', 'None.'),
      );
    return history.read(pipeline, request);
  };
  const deadLetters = overlay(store, { history: () => overlay(history, { read }) });
  const state = cluster.rebuild(['other'], { deadLetters });
  await pass(5_000);
  expect([state(), cluster.mails, searches]).toEqual(['completed', ['2'], 1]);
});

test('a rebuild does not report the events of its other groups as filtered out', async () => {
  await recordOneEvent();
  const keys = Array.from({ length: 100 }, (_, n) => `k${String(n)}`);
  await cluster.insert(keys);
  const summary = cluster
    .define()
    .rebuild({ keys })
    .then(({ finished }) => finished);
  await pass(10_000);
  expect(await summary).toMatchObject({ state: 'completed', events: 100, skipped: 0 });
});

test('one write replaces the hold of a group with that of the next', async () => {
  await recordOneEvent();
  await cluster.start();
  const keys = Array.from({ length: 100 }, (_, index) => `k${String(index)}`);
  await cluster.insert(keys);
  await pass(2_000);
  const offsets = cluster.offsets();
  const change = vi.spyOn(offsets.controls, 'change');
  const state = cluster.rebuild(keys, { offsets });
  await pass(10_000);
  expect(state()).toBe('completed');
  expect(change.mock.calls.map(([, , { held }]) => held.length)).toEqual([32, 32, 68, 0]);
});

test('an attempt yields to one that has begun while it was planning', async () => {
  await recordOneEvent();
  await cluster.start();
  const keys = Array.from({ length: 100 }, (_, index) => `k${String(index)}`);
  await cluster.insert(keys);
  await pass(2_000);
  const [planning, handling] = [gate(), gate()];
  const source = overlay(cluster.log, {
    inspect: async (...args) => planning.promise.then(() => cluster.log.inspect(...args)),
  });
  const slow = cluster.rebuild(keys, { source });
  await pass(100);
  const handle: Handler = ({ key }) => (key === 'k50' ? handling.promise : undefined);
  const quick = cluster.rebuild(keys, { handle });
  await pass(5_000);
  planning.open();
  await pass(5_000);
  handling.open();
  await pass(5_000);
  expect([slow(), quick()]).toMatchObject([{ code: 'REPLAY_TAKEN' }, 'completed']);
});

test('a running owner confirms the hold that an attempt inherits from a failed one', async () => {
  await recordOneEvent();
  await cluster.start();
  const failed = cluster.rebuild(['other'], { handle: () => Promise.reject(new PermanentError('broken')) });
  await pass(5_000);
  const again = cluster.rebuild(['other']);
  await pass(5_000);
  expect([failed(), again()]).toMatchObject([{ code: 'REPLAY_FAILED' }, 'completed']);
});

test.each(['planning', 'storing its plan', 'nothing'])(
  'of two rebuilds, one of which is slow at %s, the refused one leaves the plan of the other alone',
  async (step) => {
    await recordOneEvent();
    await cluster.start();
    const lists = ['a', 'b'].map((prefix) => Array.from({ length: 100 }, (_, n) => prefix + String(n)));
    await cluster.insert(lists.flat());
    await pass(2_000);
    const [slowness, handling] = [gate(), gate()];
    const at = (name: string) => (name === step ? slowness.promise : Promise.resolve());
    const store = cluster.sql.store({ state: false });
    const ids = store.idLists?.() ?? expect.fail();
    const slowed: Partial<PipelineOptions> = {
      source: overlay(cluster.log, {
        inspect: (...args) => at('planning').then(() => cluster.log.inspect(...args)),
      }),
      deadLetters: overlay(store, {
        idLists: () =>
          overlay(ids, { remove: (...args) => at('storing its plan').then(() => ids.remove(...args)) }),
      }),
    };
    const begin = (keys: string[] = [], options = {}) =>
      cluster
        .define({ handle: () => handling.promise, ...options })
        .rebuild({ keys, restart: true })
        .then(
          () => 'running',
          (error: unknown) => (error as StrandlineError).code,
        );
    const first = begin(lists[0], step === 'nothing' ? {} : slowed);
    if (step !== 'nothing') await pass(100);
    const second = begin(lists[1]);
    await pass(10_000);
    slowness.open();
    await pass(10_000);
    const states = await Promise.all([first, second]);
    const stored = await KeyPlan.load({ lists: ids, pipeline: 'shop', replay: 'shop-replay' });
    handling.open();
    expect(states.toSorted()).toEqual(['REPLAY_TAKEN', 'running']);
    expect(stored?.keys).toEqual(lists[states.indexOf('running')]);
  },
);

test('an owner that finds the plan of another request rebuilds only the held keys, and warns', async () => {
  await recordOneEvent();
  const keys = Array.from({ length: 100 }, (_, n) => `k${String(n)}`);
  const first = await cluster.start({
    handle(_, ctx) {
      if (!ctx.replay) return;
      ctx.retryAfter(HOUR);
      throw new Error('not now');
    },
  });
  await cluster.insert(keys);
  await pass(2_000);
  await Promise.all([first.rebuild({ keys }), pass(5_000)]);
  await Promise.all([first.stop(), pass(40_000)]);
  // A refused rebuild of 0.5.0 does this.
  const lists = cluster.sql.store({ state: false }).idLists?.() ?? expect.fail();
  const name = { lists, pipeline: 'shop', replay: 'shop-replay' };
  const { settings } = (await KeyPlan.load(name)) ?? expect.fail();
  await KeyPlan.draft(name, ['other'], { ...settings, asked: '{}' }).store();

  const cleared: unknown[] = [];
  await cluster.start({ onReplayStart: ({ key }) => void cleared.push(key) });
  await pass(30_000);
  expect(cleared).toEqual(keys.slice(0, 32));
  expect(JSON.stringify(cluster.logs.lines.filter(({ level }) => level === 'warn'))).toContain(
    'list of keys is lost',
  );
});

test('an attempt does not resume a plan that another has finished since it was loaded', async () => {
  await recordOneEvent();
  await cluster.start();
  await cluster.insert(['a', 'b']);
  await pass(2_000);
  cluster.rebuild(['a', 'b'], { handle: () => Promise.reject(new PermanentError('refused')) });
  await pass(5_000);
  const loaded = gate();
  const store = cluster.sql.store({ state: false });
  const ids = store.idLists?.() ?? expect.fail();
  const page: typeof ids.page = async (...args) =>
    (await Promise.all([ids.page(...args), loaded.promise]))[0];
  const slow = cluster.rebuild(['a', 'b'], {
    deadLetters: overlay(store, { idLists: () => overlay(ids, { page }) }),
  });
  await pass(100);
  const quick = cluster.rebuild(['a', 'b']);
  await pass(5_000);
  loaded.open();
  await pass(5_000);
  expect([slow(), quick()]).toMatchObject([{ code: 'REPLAY_TAKEN' }, 'completed']);
});
