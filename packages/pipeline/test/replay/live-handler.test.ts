import {
  eventsIn,
  markAsSharing,
  PermanentError,
  type Logger,
  type Offset,
  type PipelineOffsets,
} from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';
import type { BatchHandler, Handler, PipelineOptions } from '../../../delivery/src/config/options.js';
import type { RebuildOptions, ReplayOptions } from '../../../recovery/src/replay/request/options.js';
import type { Replay } from '../../../recovery/src/replay/report/replay.js';
import { event, gate, recordingLog, STEADY, type Gate } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';

/** Processes of one pipeline, whose log has the events a1, b2 and a3. */
class Cluster {
  readonly log = new ScriptedLog([event('a', 1), event('b', 2), event('a', 3)]);
  readonly storage = new Map<string, Offset>();
  /** Calls that have ended, such as `a4` or `replay a1`. */
  readonly effects: string[] = [];
  readonly failing = new Set<string>();
  readonly pipelines: Pipeline[] = [];
  readonly gates = new Map<string, Gate>();

  define(options: Partial<PipelineOptions> = {}): Pipeline {
    const pipeline = definePipeline({
      name: 'shop',
      source: this.log,
      offsets: this.store(),
      retry: STEADY,
      log: recordingLog().log,
      handle: this.handle,
      ...options,
    });
    this.pipelines.push(pipeline);
    return pipeline;
  }

  store(): PipelineOffsets {
    return memoryOffsets({ storage: this.storage });
  }

  async start(options: Partial<PipelineOptions> = {}): Promise<Pipeline> {
    const pipeline = this.define(options);
    await pipeline.start();
    return pipeline;
  }

  async insert(key: string): Promise<void> {
    this.log.append(event(key, this.log.head + 1));
    await pass(1);
  }

  block(call: string): Gate {
    const made = gate();
    this.gates.set(call, made);
    return made;
  }

  of(key: string): string[] {
    return this.effects.filter((effect) => effect.replace('replay ', '').startsWith(key));
  }

  readonly handle: Handler = async ({ key, id }, { replay }) => {
    const call = `${replay ? 'replay ' : ''}${key}${id}`;
    await this.gates.get(call)?.promise;
    if (this.failing.has(call)) throw new PermanentError('broken');
    this.effects.push(call);
  };
}

async function pass(seconds: number): Promise<void> {
  await vi.advanceTimersByTimeAsync(seconds * 1_000);
}

function replayOn(pipeline: Pipeline, options: Partial<ReplayOptions> = {}): Promise<Replay> {
  return opened(pipeline.replay({ from: 'earliest', ...options }));
}

function rebuildOn(pipeline: Pipeline, options: RebuildOptions = {}): Promise<Replay> {
  return opened(pipeline.rebuild(options));
}

async function opened(opening: Promise<Replay>): Promise<Replay> {
  opening.then(({ finished }) => finished).catch(() => undefined);
  await pass(4);
  return opening;
}

let cluster: Cluster;

beforeEach(() => {
  vi.useFakeTimers();
  cluster = new Cluster();
  // Without a history, a rebuild needs a log that has discarded nothing.
  const inspect = cluster.log.inspect.bind(cluster.log);
  cluster.log.inspect = async () => ({ ...(await inspect()), isWhole: true });
});

afterEach(async () => {
  for (const blocked of cluster.gates.values()) blocked.open();
  const stopped = Promise.all(cluster.pipelines.map((pipeline) => pipeline.stop()));
  await pass(2);
  await stopped;
  vi.useRealTimers();
});

describe.each(['the owner', 'another process'])('a replay through the live handler in %s', (where) => {
  async function processes(options: Partial<PipelineOptions> = {}): Promise<[Pipeline, Pipeline]> {
    const owner = await cluster.start(options);
    return [owner, where === 'the owner' ? owner : cluster.define(options)];
  }

  it('holds the live events of its key, and no others', async () => {
    const [owner, replayer] = await processes();
    const slow = cluster.block('replay a3');
    await replayOn(replayer, { key: 'a' });
    await cluster.insert('a');
    await cluster.insert('b');
    expect(cluster.effects).toEqual(['replay a1', 'b5']);
    slow.open();
    await pass(3);
    expect(cluster.of('a')).toEqual(['replay a1', 'replay a3', 'a4']);
    expect((await owner.control.controls()).held).toEqual([]);
  });

  it('of all keys waits for a running live handler, and ends with its event', async () => {
    const [, replayer] = await processes();
    const slow = cluster.block('a4');
    await cluster.insert('a');
    await replayOn(replayer);
    await cluster.insert('b');
    expect(cluster.effects).toEqual(['replay b2']);
    slow.open();
    await pass(4);
    expect(cluster.of('a')).toEqual(['a4', 'replay a1', 'replay a3', 'replay a4']);
    expect(cluster.of('b')).toEqual(['replay b2', 'b5']);
  });

  it('with shared transactions keeps only the key of a running live handler waiting', async () => {
    const handle: Handler = async (input, ctx) => {
      for (const one of eventsIn(input)) await cluster.handle(one, ctx);
    };
    markAsSharing(handle, { calls: () => Infinity, size: () => 100 });
    const [, replayer] = await processes({ handle });
    const slow = cluster.block('a4');
    await cluster.insert('a');
    await replayOn(replayer);
    await pass(1);
    expect(cluster.effects).toEqual(['replay b2']);
    slow.open();
    await pass(4);
    expect(cluster.of('a')).toEqual(['a4', 'replay a1', 'replay a3', 'replay a4']);
  });

  it('waits for every key of a running batch across keys', async () => {
    const handle: BatchHandler = async (events, ctx) => {
      for (const one of events) await cluster.handle(one, ctx);
    };
    const options = { batch: { across: 'keys' }, handle } as unknown as Partial<PipelineOptions>;
    const [, replayer] = await processes(options);
    const slow = cluster.block('b4');
    await cluster.insert('b');
    await replayOn(replayer);
    expect(cluster.of('b')).toEqual([]);
    slow.open();
    await pass(4);
    expect(cluster.of('b')).toEqual(['b4', 'replay b2', 'replay b4']);
  });

  it('runs onReplayStart only when no live handler runs, and gives up on one that hangs', async () => {
    const [owner, replayer] = await processes({ onReplayStart: () => cluster.effects.push('truncate') });
    cluster.block('a4');
    await cluster.insert('a');
    const refused = replayer.rebuild({}).catch((error: unknown) => error);
    await pass(70);
    expect(await refused).toMatchObject({ code: 'REPLAY_BUSY' });
    expect([cluster.effects, owner.status().paused]).toEqual([[], null]);
  });

  it("neither ends an operator's hold nor is ended by its release", async () => {
    const [owner, replayer] = await processes();
    await owner.control.hold('a');
    const slow = cluster.block('replay a3');
    await replayOn(replayer, { key: 'a' });
    await owner.control.release('a');
    await cluster.insert('a');
    await pass(1);
    await owner.control.hold('a');
    slow.open();
    await pass(3);
    expect(cluster.of('a')).toEqual(['replay a1', 'replay a3']);
  });

  it.for([{ key: 'a' }, { handler: 'other' }])("ignores an operator's hold, with %o", async (options) => {
    const [owner, replayer] = await processes({ handlers: { other: (...call) => cluster.handle(...call) } });
    await owner.control.hold('a');
    expect((await replayOn(replayer, options)).status().state).toBe('completed');
    expect(cluster.of('a')).toEqual(['replay a1', 'replay a3']);
  });

  it('waits for a key that an operator holds', async () => {
    const [owner, replayer] = await processes();
    await owner.control.hold('a');
    const dry = await replayOn(replayer, { dryRun: true });
    expect(dry.status()).toMatchObject({ state: 'completed', events: 3 });
    const replay = await replayOn(replayer);
    expect(cluster.effects).toEqual(['replay b2']);
    expect(replay.status()).toMatchObject({ state: 'running', heldKeys: 1 });
    await owner.control.release('a');
    await pass(3);
    expect(cluster.of('a')).toEqual(['replay a1', 'replay a3']);
    expect(replay.status()).toMatchObject({ state: 'completed', heldKeys: 0 });
  });

  it('obeys a hold that is placed while it runs, and can be stopped meanwhile', async () => {
    const [owner, replayer] = await processes();
    const slow = cluster.block('replay a1');
    const replay = await replayOn(replayer);
    await owner.control.hold('a');
    await pass(2);
    slow.open();
    await pass(3);
    void replay.stop();
    await pass(2);
    expect(cluster.of('a')).toEqual(['replay a1']);
    expect(replay.status().state).toBe('interrupted');
  });

  it('records allowIncomplete and fromTable in its hold, and passes its target to the hook', async () => {
    const starts: unknown[] = [];
    const [owner, replayer] = await processes({ onReplayStart: (start) => starts.push(start) });
    await expect(replayer.replay({ from: { time: '1h' }, fromTable: true })).rejects.toThrow('whole range');
    cluster.block('replay a1');
    await rebuildOn(replayer, { allowIncomplete: true });
    const [hold] = (await owner.control.controls()).held;
    expect(JSON.parse(hold?.note ?? '')).toMatchObject({ allowIncomplete: true, fromTable: false });
    expect(starts).toMatchObject([{ handler: null, isLive: true }]);
  });

  it('keeps its key after a failure, until it is resumed', async () => {
    const [, replayer] = await processes();
    cluster.failing.add('replay a3');
    await expect((await replayOn(replayer, { key: 'a' })).finished).rejects.toMatchObject({
      code: 'REPLAY_FAILED',
    });
    cluster.failing.clear();
    await cluster.insert('a');
    await pass(60);
    expect(cluster.effects).toEqual(['replay a1']);
    await replayOn(replayer, { key: 'a' });
    expect(cluster.effects).toEqual(['replay a1', 'replay a3', 'a4']);
  });

  it('is stopped before its keys are released, which is refused while its handler runs', async () => {
    const [owner, replayer] = await processes();
    const slow = cluster.block('replay a1');
    await replayOn(replayer, { key: 'a' });
    await cluster.insert('a');
    const refused = owner.control.release('replay:shop-replay').catch((error: unknown) => error);
    await pass(15);
    expect([await refused, cluster.effects]).toMatchObject([{ code: 'REPLAY_BUSY' }, []]);
    const released = owner.control.release('replay:shop-replay');
    slow.open();
    await pass(3);
    expect([await released, cluster.effects]).toMatchObject([{ changed: true }, ['replay a1', 'a4']]);
  });

  it.each([
    ['once it was abandoned', /^$/],
    ['if 0.1.0 began it, without a run or a hold', /,"run":"[^"]+"/],
  ])('cannot be resumed %s', async (_, absent) => {
    const [owner, replayer] = await processes();
    cluster.failing.add('replay a3');
    await replayOn(replayer, { key: 'a' });
    await owner.control.release('replay:shop-replay:a');
    const saved = cluster.storage.get('shop-replay') ?? expect.fail('no offset');
    const replay = saved.identity['replay']?.replace(absent, '') ?? '';
    cluster.storage.set('shop-replay', { ...saved, identity: { ...saved.identity, replay } });
    await cluster.insert('a');
    await expect(replayOn(replayer, { key: 'a' })).rejects.toMatchObject({ code: 'REPLAY_UNFINISHED' });
    await cluster.insert('a');
    expect(cluster.effects).toEqual(['replay a1', 'a4', 'a5']);
  });
});

describe('a replay beside an owner that does not report', () => {
  const source = { isOwned: true as boolean | undefined };
  let isCutOff: boolean;
  let slow: Gate;

  /** The owner is in the handler of a4. */
  beforeEach(async () => {
    [isCutOff, source.isOwned] = [false, true];
    const inspect = cluster.log.inspect.bind(cluster.log);
    vi.spyOn(cluster.log, 'inspect').mockImplementation(async () => ({
      ...(await inspect()),
      ...(source.isOwned !== undefined && { isOwned: source.isOwned }),
    }));
    const offsets = cluster.store();
    const report = offsets.instances.report.bind(offsets.instances);
    vi.spyOn(offsets.instances, 'report').mockImplementation((...args) =>
      isCutOff ? Promise.reject(new Error('cut off')) : report(...args),
    );
    await cluster.start({ offsets });
    slow = cluster.block('a4');
    await cluster.insert('a');
  });

  async function cutOff(): Promise<void> {
    isCutOff = true;
    await pass(10);
  }

  function rebuild(options: Partial<PipelineOptions> = {}): Promise<unknown> {
    return cluster
      .define({ onReplayStart: () => cluster.effects.push('truncate'), ...options })
      .rebuild({ key: 'a' })
      .then(({ finished }) => finished)
      .catch((error: unknown) => error);
  }

  it.each(['before', 'after'])('waits for its handler if it falls silent %s the hold', async (when) => {
    if (when === 'before') await cutOff();
    void rebuild();
    await pass(4);
    await cutOff();
    expect(cluster.effects).toEqual([]);
    isCutOff = false;
    slow.open();
    await pass(10);
    expect(cluster.effects).toEqual(['a4', 'truncate', 'replay a1', 'replay a3', 'replay a4']);
  });

  it('says why it waits, and is refused in the end', async () => {
    const warn = vi.fn<Logger['warn']>();
    const log: Logger = { ...recordingLog().log, warn, child: () => log };
    await cutOff();
    const refused = rebuild({ log });
    await pass(70);
    expect(warn.mock.calls.filter(([, message]) => message.includes('does not report'))).toHaveLength(1);
    expect(await refused).toMatchObject({ code: 'REPLAY_BUSY' });
    expect(String(await refused)).toContain('does not report');
    expect(cluster.effects).toEqual([]);
  });

  it.each([false, undefined])('goes on once the source answers %s for its lock', async (isOwned) => {
    await cutOff();
    void rebuild();
    await pass(4);
    source.isOwned = isOwned;
    await pass(4);
    expect(cluster.effects).toEqual(['truncate', 'replay a1', 'replay a3', 'replay a4']);
  });
});

describe('a replay', () => {
  it.for([
    { verb: 'replay', begin: replayOn, cleared: [] },
    // A crash may have lost the progress of its last events, so it starts over.
    { verb: 'rebuild', begin: rebuildOn, cleared: ['truncate', 'truncate'] },
  ])('whose process has died is finished by the owner: $verb', async ({ verb, begin, cleared }) => {
    const options = verb === 'rebuild' ? { onReplayStart: () => cluster.effects.push('truncate') } : {};
    await cluster.start(options);
    const offsets = cluster.store();
    const dead = cluster.block('replay a1');
    const handle: Handler = () => dead.promise;
    await begin(cluster.define({ ...options, offsets, handle }), { key: 'a' });
    await offsets.close();
    cluster.gates.clear();
    cluster.gates.set('the dead process', dead);
    await cluster.insert('a');
    await pass(30);
    expect(cluster.effects).toEqual([
      ...cleared,
      'replay a1',
      'replay a3',
      ...(verb === 'rebuild' ? ['replay a4'] : []),
      'a4',
    ]);
  });

  it.for([
    { first: { key: 'a' }, second: {} },
    { first: {}, second: {} },
  ])(
    'of $first keeps a half rebuilt key held when its restart with $second fails',
    async ({ first, second }) => {
      const onReplayStart = vi.fn(() => cluster.effects.push('a is cleared'));
      const owner = await cluster.start({ onReplayStart });
      cluster.failing.add('replay a3');
      await rebuildOn(owner, first);
      cluster.failing.clear();
      onReplayStart.mockImplementationOnce(() => {
        throw new Error('the database is down');
      });
      await expect(rebuildOn(owner, { ...second, restart: true })).rejects.toMatchObject({
        code: 'REPLAY_HOOK',
      });
      await cluster.insert('a');
      await pass(3);
      expect(cluster.of('a')).toEqual(['a is cleared', 'replay a1']);
      await rebuildOn(owner, second);
      await pass(3);
      expect(cluster.of('a').slice(2, 5)).toEqual(['a is cleared', 'replay a1', 'replay a3']);
      expect(cluster.of('a').at(-1)).toBe('a4');
    },
  );

  it('waits for an earlier one of the same key', async () => {
    const slow = cluster.block('replay a3');
    await replayOn(cluster.define(), { key: 'a' });
    await replayOn(cluster.define(), { as: 'second' });
    slow.open();
    await pass(3);
    expect(cluster.of('a')).toEqual(['replay a1', 'replay a3', 'replay a1', 'replay a3']);
  });

  it('runs in sequence with others that start at the same moment', async () => {
    const replayer = await cluster.start();
    for (const as of ['one', 'two']) void replayer.replay({ from: 'earliest', key: 'a', as });
    await pass(10);
    expect(cluster.effects).toEqual(['replay a1', 'replay a3', 'replay a1', 'replay a3']);
  });

  it('into a separate handler runs beside live events of its key', async () => {
    const slow = cluster.block('the separate handler');
    await replayOn(await cluster.start(), { key: 'a', handler: () => slow.promise });
    await cluster.insert('a');
    expect(cluster.effects).toEqual(['a4']);
  });

  it('recognizes the live handler under another name', async () => {
    const owner = await cluster.start({ handlers: { again: cluster.handle } });
    cluster.block('replay a1');
    await replayOn(owner, { handler: 'again', key: 'a' });
    await cluster.insert('a');
    expect(cluster.effects).toEqual([]);
  });

  it('saves no key that logKeys hides with its offset, and holds only that key', async () => {
    const owner = await cluster.start({ logKeys: 'none' });
    await cluster.insert('secret');
    cluster.block('replay secret4');
    await replayOn(owner, { key: 'secret' });
    expect(JSON.stringify([...cluster.storage])).not.toContain('secret');
    expect((await owner.control.controls()).held).toMatchObject([{ key: 'replay:shop-replay:secret' }]);
  });
});
