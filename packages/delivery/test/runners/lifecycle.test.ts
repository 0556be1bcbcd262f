import { OwnershipLostError, StrandlineError, type OpenRequest, type SourceStream } from '@strandline/core';
import { describe, expect, it, vi, type Mock } from 'vitest';
import { livePipeline } from '../helpers/live-pipeline.js';
import type { LivePipeline } from '../../src/live-pipeline.js';
import type { PipelineOptions } from '../../src/config/options.js';
import {
  event,
  FakeStore,
  gate,
  recordingLog,
  noSource,
  offsetAt,
  position,
  STEADY,
  eventLoopTurn,
  until,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';

const failure = new StrandlineError('PG_WAL_LEVEL', 'wal_level is replica.', 'Change it.');
const transient = new StrandlineError('PG_UNREACHABLE', 'It is unreachable.', 'Start it.', {
  transient: true,
});

type Opening = (request: OpenRequest) => Promise<SourceStream>;

function opens(stream: SourceStream): Opening {
  return () => Promise.resolve(stream);
}

function refuses(error: unknown): Opening {
  // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- what the test gives
  return () => Promise.reject(error);
}

/** Stands by until the signal aborts. */
const standsBy: Opening = (request) => {
  request.standby('another one');
  return new Promise((_, reject) => {
    request.signal.addEventListener('abort', () => {
      reject(new Error('aborted'));
    });
  });
};

interface Setup {
  readonly pipeline: LivePipeline;
  readonly open: Mock<Opening>;
  readonly store: FakeStore;
  readonly logs: ReturnType<typeof recordingLog>;
}

/** Each `open` of the source uses the next of `openings`, and the last one repeats. */
function make(
  openings: Opening[],
  handle: PipelineOptions['handle'] = () => undefined,
  handlers: NonNullable<PipelineOptions['handlers']> = {},
): Setup {
  const open = vi.fn(openings.at(-1));
  for (const opening of openings) open.mockImplementationOnce(opening);
  const store = new FakeStore();
  const logs = recordingLog();
  const pipeline = livePipeline({
    name: 'shop',
    source: { ...noSource, open },
    offsets: store,
    retry: STEADY,
    commitInterval: 1,
    log: logs.log,
    handle,
    handlers,
  });
  return { pipeline, open, store, logs };
}

describe('start', () => {
  it('resolves once the session runs, and gives the source access to the offset', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    let got: OpenRequest | undefined;
    const { pipeline, store } = make([
      (request) => {
        got = request;
        return Promise.resolve(stream);
      },
    ]);
    expect(pipeline.status().state).toBe('idle');
    await pipeline.start();
    expect(pipeline.status()).toMatchObject({
      name: 'shop',
      state: 'running',
      epoch: 3,
      watermark: position(0),
    });
    expect(got?.pipeline).toBe('shop');
    expect(await got?.load()).toBeNull();
    const seed = { identity: { system: '7301' }, watermark: position(5) };
    expect(await got?.claim(seed)).toMatchObject({ ...seed, epoch: 1 });
    expect(store.saved).toMatchObject({ epoch: 1 });
    await pipeline.stop();
    expect(pipeline.status().state).toBe('stopped');
    await pipeline.finished;
    expect(store.closed).toBe(1);
  });

  it('resolves when this process stands by', async () => {
    const { pipeline, logs } = make([standsBy]);
    await pipeline.start();
    expect(pipeline.status().state).toBe('standby');
    expect(logs.matching('standing by')).toMatchObject([
      { fields: { pipeline: 'shop', owner: 'another one' } },
    ]);
    await pipeline.stop();
    await pipeline.finished;
    expect(pipeline.status().state).toBe('stopped');
  });

  it.each([
    ['a permanent error', failure],
    ['a transient error', transient],
  ])('rejects with %s of the source', async (_, error) => {
    const { pipeline, open, store } = make([refuses(error)]);
    await expect(pipeline.start()).rejects.toBe(error);
    expect(pipeline.status().state).toBe('failed');
    await expect(pipeline.finished).rejects.toBe(error);
    expect(open.mock.calls.length).toBe(1);
    expect(store.closed).toBe(1);
    await pipeline.stop();
  });

  it('can be called only once', async () => {
    const { pipeline } = make([opens(new ScriptedStream(offsetAt(0)))]);
    await pipeline.start();
    await expect(pipeline.start()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    await pipeline.stop();
    await expect(pipeline.start()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
  });
});

describe('stop', () => {
  it('before start prevents a later start', async () => {
    const { pipeline, open, store } = make([opens(new ScriptedStream(offsetAt(0)))]);
    await pipeline.stop();
    await pipeline.stop();
    expect(pipeline.status().state).toBe('stopped');
    await pipeline.finished;
    await expect(pipeline.start()).rejects.toMatchObject({ code: 'PIPELINE_STATE' });
    expect(open.mock.calls.length).toBe(0);
    expect(store.closed).toBeGreaterThanOrEqual(1);
  });

  it('while the source is opening closes the new stream, and delivers nothing', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const opening = gate<SourceStream>();
    const seen: string[] = [];
    const { pipeline } = make([() => opening.promise], ({ id }) => seen.push(id));
    const started = pipeline.start();
    await eventLoopTurn();
    const stopped = pipeline.stop();
    stream.give([event('a', 1)], 2);
    opening.open(stream);
    await Promise.all([started, stopped]);
    expect(stream.closed).toBe(1);
    expect(seen).toEqual([]);
    expect(pipeline.status().state).toBe('stopped');
  });

  it('from a handler before its first await resolves at once, because it cannot wait for that handler', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    let stopped = false;
    const { pipeline } = make([opens(stream)], async () => {
      await pipeline.stop();
      stopped = true;
    });
    await pipeline.start();
    stream.give([event('a', 1), event('a', 2)], 3);
    await pipeline.finished;
    expect(stopped).toBe(true);
    expect(pipeline.status()).toMatchObject({
      state: 'stopped',
      watermark: position(1),
      savedWatermark: position(1),
    });
  });

  it('is idempotent under concurrent calls', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const { pipeline, store } = make([opens(stream)]);
    await pipeline.start();
    await Promise.all([pipeline.stop(), pipeline.stop(), pipeline[Symbol.asyncDispose]()]);
    expect([stream.closed, store.closed]).toEqual([1, 1]);
  });

  it('interrupts the retries of opening the source', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const { pipeline, open } = make([opens(stream), refuses(transient)]);
    await pipeline.start();
    stream.fail(new OwnershipLostError('Gone.'));
    await until('it was tried again', () => open.mock.calls.length >= 2);
    expect(pipeline.status()).toMatchObject({ owned: false, notOpened: transient.code });
    await pipeline.stop();
    expect(pipeline.status().state).toBe('stopped');
  });
});

describe('a session that ends', () => {
  it('with an error fails the pipeline', async () => {
    const stream = new ScriptedStream(offsetAt(0));
    const { pipeline, store, logs } = make([opens(stream)]);
    await pipeline.start();
    stream.give([event('a', 1)]);
    stream.fail(failure);
    await expect(pipeline.finished).rejects.toBe(failure);
    expect(pipeline.status()).toMatchObject({ state: 'failed', savedWatermark: position(1) });
    expect(logs.matching('stopped by an error')).toMatchObject([
      { level: 'error', fields: { err: { code: failure.code, message: failure.message } } },
    ]);
    expect(store.closed).toBe(1);
  });

  it('with lost ownership reopens the source after the last handler has ended', async () => {
    const first = new ScriptedStream(offsetAt(0));
    const second = new ScriptedStream(offsetAt(0, { epoch: 4 }));
    const slow = gate();
    const running: string[] = [];
    const overlaps: string[] = [];
    const { pipeline, open } = make([opens(first), opens(second)], async ({ key }) => {
      if (running.includes(key)) overlaps.push(key);
      running.push(key);
      await slow.promise;
      running.splice(running.indexOf(key), 1);
    });
    await pipeline.start();
    first.give([event('a', 1)], 2);
    second.give([event('a', 1)], 2);
    await until('it is in flight', () => running.length === 1);
    first.fail(new OwnershipLostError('Another one reads the slot.'));
    await until('the stream is closed', () => first.closed === 1);
    await eventLoopTurn();
    expect(open.mock.calls.length).toBe(1);
    slow.open();
    await until('it has been delivered again', () => pipeline.status().watermark === position(2));
    expect(pipeline.status().epoch).toBe(4);
    expect(overlaps).toEqual([]);
    await pipeline.stop();
  });

  it('is followed by retries of a transient error, because the source has worked before', async () => {
    const first = new ScriptedStream(offsetAt(0));
    const second = new ScriptedStream(offsetAt(0, { epoch: 4 }));
    const { pipeline, open } = make([opens(first), refuses(transient), opens(second)]);
    await pipeline.start();
    first.fail(new OwnershipLostError('Another one reads the slot.'));
    await until('it runs again', () => pipeline.status().epoch === 4);
    expect(open.mock.calls.length).toBe(3);
    expect(pipeline.status()).toMatchObject({ owned: true, notOpened: null });
    await pipeline.stop();
  });

  it('fails the pipeline if reopening fails permanently', async () => {
    const first = new ScriptedStream(offsetAt(0));
    const { pipeline } = make([opens(first), refuses(failure)]);
    await pipeline.start();
    first.fail(new OwnershipLostError('Another one reads the slot.'));
    await expect(pipeline.finished).rejects.toBe(failure);
  });
});

describe('a handler with a close method', () => {
  /** A handler that runs until its gate opens, and records the order of its steps. */
  function closable() {
    const steps: string[] = [];
    const slow = gate();
    const handle = async (): Promise<void> => {
      steps.push('started');
      await slow.promise;
      steps.push('ended');
    };
    const close = (): Promise<void> => {
      steps.push('closed');
      return Promise.resolve();
    };
    return { handle: Object.assign(handle, { close }), slow, steps };
  }

  it.each<[string, (pipeline: LivePipeline, stream: ScriptedStream) => void]>([
    ['it is stopped, many times at once', (pipeline) => void Promise.all([pipeline.stop(), pipeline.stop()])],
    [
      'it fails',
      (_, stream) => {
        stream.fail(failure);
      },
    ],
  ])('is closed once, after its last call has ended, when %s', async (_, end) => {
    const stream = new ScriptedStream(offsetAt(0));
    const { handle, slow, steps } = closable();
    // A handler that is registered under a second name is still closed once.
    const { pipeline } = make([opens(stream)], handle, { again: handle });
    await pipeline.start();
    const ended = pipeline.finished.catch(() => undefined);
    stream.give([event('a', 1)], 2);
    await until('it runs', () => steps.length === 1);
    end(pipeline, stream);
    await eventLoopTurn();
    expect(steps).toEqual(['started']);
    slow.open();
    await ended;
    expect(steps).toEqual(['started', 'ended', 'closed']);
  });

  it('is closed when the pipeline never started', async () => {
    const { handle, steps } = closable();
    const { pipeline } = make([], handle);
    await pipeline.stop();
    await pipeline.finished;
    expect(steps).toEqual(['closed']);
  });
});
