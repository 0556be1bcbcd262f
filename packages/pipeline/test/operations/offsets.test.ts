import { StrandlineError, type InstanceReport } from '@strandline/core';
import { describe, expect, it, test } from 'vitest';
import type { OffsetClient } from '../../src/operations/offsets.js';
import { offsetAt, position } from '../../../delivery/test/helpers/fixtures.js';
import { offsetHarness } from './offset-harness.js';
import { IDENTITY } from '../../../delivery/test/helpers/scripted-log.js';

const range = (first: number, last = first) => ({ first: position(first), last: position(last) });

function instance(state: string): InstanceReport {
  const at = '2026-01-01T00:00:00.000Z';
  return { id: 'x', host: 'shop-1', pid: 77, state, epoch: 1, startedAt: at, reportedAt: at, details: null };
}

const EXPORTED = JSON.stringify({
  format: 'strandline-offset',
  version: 1,
  pipeline: 'shop',
  exportedAt: '2026-01-01T00:00:00.000Z',
  identity: IDENTITY,
  watermark: position(30),
  completed: [range(33)],
});

const CHANGES: readonly (readonly [
  string,
  (client: OffsetClient, review?: () => unknown) => Promise<unknown>,
])[] = [
  ['set', (client, review) => client.set({ position: position(20) }, review)],
  ['reset', (client, review) => client.reset(review)],
  ['undo', (client, review) => client.undo(review)],
  ['import', (client, review) => client.import(EXPORTED, review)],
];

describe('the offset of a pipeline is shown', () => {
  it('with the extent of the log, and the offset that undo would restore', async () => {
    const { pipeline, store } = offsetHarness(offsetAt(50));
    expect(await pipeline.offset.show()).toEqual({
      offset: offsetAt(50),
      replaced: null,
      log: { head: 'p100', earliest: 'p10', bytesBehind: 500, reachable: true },
      trouble: null,
    });
    store.wasReplaced = { offset: null, replacedAt: '2026-01-01T00:00:00.000Z' };
    expect((await pipeline.offset.show()).replaced).toBe(store.wasReplaced);
  });

  test.each([
    ['behind the log', offsetAt(9), 10, false],
    ['at its start', offsetAt(10), 10, true],
    ['at its end', offsetAt(100), 10, true],
    ['ahead of it', offsetAt(101), 10, false],
    ['in a log that retains nothing', offsetAt(50), null, false],
    ['in another log', offsetAt(50, { watermark: 'file;4' }), 10, null],
    ['in the start snapshot', offsetAt(50, { watermark: 'snapshot:start' }), 10, null],
    ['without an offset', null, 10, null],
  ])('%s', async (_, offset, earliest, reachable) => {
    const { pipeline, source } = offsetHarness(offset);
    source.earliest = earliest;
    expect((await pipeline.offset.show()).log?.reachable).toBe(reachable);
  });

  it('within the log, although an owner saves and releases the log between any two queries', async () => {
    const { pipeline, source, store } = offsetHarness(offsetAt(100));
    const inspect = source.inspect.bind(source);
    const advance = (): void => {
      source.idleUntil += 10;
      store.saved = offsetAt(source.head);
      source.earliest = source.head;
    };
    source.inspect = () => {
      advance();
      return inspect().finally(advance);
    };
    expect((await pipeline.offset.show()).log?.reachable).toBe(true);
  });

  it('when the log is unreachable', async () => {
    const { pipeline, source } = offsetHarness(offsetAt(50));
    source.inspect = () =>
      Promise.reject(new StrandlineError('LOG_UNREACHABLE', 'The log is unreachable.', 'Start it.'));
    expect(await pipeline.offset.show()).toMatchObject({ log: null, trouble: { code: 'LOG_UNREACHABLE' } });
  });
});

describe('set', () => {
  it('backwards clears the completed ranges, so that every later event is redelivered', async () => {
    const { pipeline, store } = offsetHarness(offsetAt(50, { completed: [range(60, 70)] }));
    const move = await pipeline.offset.set({ position: position(20) });
    expect(move).toEqual({ from: 'p50', to: 'p20', direction: 'back', bytes: 300 });
    expect(store.saved).toMatchObject({ watermark: 'p20', completed: [], identity: IDENTITY });
  });

  it('forwards skips the events in between, and keeps the completed ranges that end later', async () => {
    const { pipeline, store } = offsetHarness(
      offsetAt(50, { completed: [range(52), range(60, 70), range(80)] }),
    );
    const move = await pipeline.offset.set({ position: position(65) });
    expect(move).toEqual({ from: 'p50', to: 'p65', direction: 'forward', bytes: 150 });
    expect(store.saved).toMatchObject({ watermark: 'p65', completed: [range(60, 70), range(80)] });
  });

  it('to the current position changes nothing', async () => {
    const { pipeline, store } = offsetHarness(offsetAt(50, { completed: [range(60)] }));
    const move = await pipeline.offset.set({ position: position(50) });
    expect(move).toMatchObject({ direction: 'none', bytes: 0 });
    expect(store.saved).toMatchObject({ watermark: 'p50', completed: [range(60)] });
  });

  it('replaces a missing offset, or one of another log', async () => {
    for (const saved of [null, offsetAt(1, { watermark: 'file;4', completed: [range(60)] })]) {
      const { pipeline, store } = offsetHarness(saved);
      const move = await pipeline.offset.set({ position: position(50) });
      expect(move).toEqual({ from: saved?.watermark ?? null, to: 'p50', direction: null, bytes: null });
      expect(store.saved).toMatchObject({ watermark: 'p50', completed: [] });
    }
  });

  it.each([
    ['earliest', 'p10'],
    ['now', 'p100'],
    [{ time: '2026-01-31T12:00:00+01:00' }, 'p40'],
    [{ bookmark: 'deploy' }, 'p30'],
  ] as const)('to %j', async (target, expected) => {
    const { pipeline, store, source } = offsetHarness(offsetAt(50));
    const createdAt = '2026-01-01T00:00:00.000Z';
    const bookmark = { name: 'deploy', position: 'p30', identity: { ...IDENTITY, timeline: '1' } };
    const state = await source.inspect();
    source.inspect = () => Promise.resolve({ ...state, identity: { ...IDENTITY, timeline: '2' } });
    store.savedBookmarks.set('deploy', { ...bookmark, committedAt: null, createdAt });
    await pipeline.offset.set(target);
    expect(store.saved?.watermark).toBe(expected);
    expect(source.openReaders).toBe(0);
    if (typeof target === 'object' && 'time' in target)
      expect(source.requests.map(({ from }) => from)).toEqual([{ time: '2026-01-31T11:00:00.000000Z' }]);
    if (typeof target === 'object' && 'bookmark' in target)
      expect(source.requests.map(({ from }) => from)).toEqual([
        { after: 'p30', identity: bookmark.identity },
      ]);
  });

  it.each([
    ['a position before the log', { position: position(9) }, 'PIPELINE_POSITION', 'begins after p10'],
    [
      'a position after the log',
      { position: position(101) },
      'PIPELINE_POSITION',
      'past the end of the log (p100)',
    ],
    ['a position in another format', { position: 'file;4' }, 'LOG_POSITION', ''],
    ['an impossible date', { time: '2026-02-30T12:00:00Z' }, 'PIPELINE_POSITION', 'no 2026-02-30'],
    ['an unknown bookmark', { bookmark: 'nowhere' }, 'REPLAY_BOOKMARK', 'nowhere'],
    ['a bookmark of another log', { bookmark: 'foreign' }, 'LOG_FOREIGN', ''],
  ])('%s is refused', async (_, target, code, text) => {
    const { pipeline, store } = offsetHarness(offsetAt(50));
    store.savedBookmarks.set('foreign', {
      name: 'foreign',
      position: 'p30',
      identity: { system: '9' },
      committedAt: null,
      createdAt: '2026-01-01T00:00:00.000Z',
    });
    const error: unknown = await pipeline.offset.set(target).catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code, message: expect.stringContaining(text) as unknown });
    expect(store.saved).toEqual(offsetAt(50));
  });

  it('is refused when the log retains nothing', async () => {
    const { pipeline, source } = offsetHarness(offsetAt(50));
    source.earliest = null;
    for (const target of ['earliest', { position: position(50) }] as const)
      await expect(pipeline.offset.set(target)).rejects.toMatchObject({ code: 'PIPELINE_POSITION' });
  });
});

describe('reset, undo, export and import', () => {
  it('reset removes the offset, undo restores it, and a second undo removes it again', async () => {
    const before = offsetAt(50, { completed: [range(60)] });
    const { pipeline, store } = offsetHarness(before);
    expect(await pipeline.offset.reset()).toEqual({ from: 'p50', to: null, direction: null, bytes: null });
    expect(store.saved).toBeNull();
    expect(await pipeline.offset.undo()).toMatchObject({ from: null, to: 'p50' });
    expect(store.saved).toMatchObject({
      watermark: 'p50',
      completed: [range(60)],
      identity: before.identity,
    });
    expect(await pipeline.offset.undo()).toMatchObject({ from: 'p50', to: null });
    expect(store.saved).toBeNull();
  });

  it('undo is refused when the log no longer has the old position', async () => {
    const { pipeline, source, store } = offsetHarness(offsetAt(20));
    await pipeline.offset.set('now');
    source.earliest = 30;
    await expect(pipeline.offset.undo()).rejects.toMatchObject({ code: 'PIPELINE_POSITION' });
    expect(store.saved?.watermark).toBe('p100');
  });

  it('an export can be imported, with its completed ranges', async () => {
    const { pipeline, store } = offsetHarness(offsetAt(50, { completed: [range(60, 70)] }));
    const text = await pipeline.offset.export();
    await pipeline.offset.set('earliest');
    expect(await pipeline.offset.import(text)).toEqual({
      from: 'p10',
      to: 'p50',
      direction: 'forward',
      bytes: 400,
    });
    expect(store.saved).toMatchObject({ watermark: 'p50', completed: [range(60, 70)], identity: IDENTITY });
  });

  it.each([
    ['invalid JSON', '{"format', 'not JSON'],
    ['another format', '{"format": "strandline-letter"}', '(format)'],
    ['a newer version', EXPORTED.replace('"version":1', '"version":2'), 'found version 2'],
    ['an incomplete offset', EXPORTED.replace('"watermark":"p30",', ''), '(watermark)'],
    ['the offset of another pipeline', EXPORTED.replace('"shop"', '"mails"'), '"mails"'],
  ])('an import of %s is refused', async (_, input, text) => {
    const { pipeline, store } = offsetHarness(null);
    const error: unknown = await pipeline.offset.import(input).catch((reason: unknown) => reason);
    expect(error).toMatchObject({
      code: 'PIPELINE_IMPORT',
      message: expect.stringContaining(text) as unknown,
    });
    expect(store.saved).toBeNull();
  });

  it('an offset of another log is not imported', async () => {
    const { pipeline } = offsetHarness(null);
    const text = EXPORTED.replace('7301', '9');
    await expect(pipeline.offset.import(text)).rejects.toMatchObject({ code: 'LOG_FOREIGN' });
  });

  it('reset, undo and export are refused without an offset', async () => {
    const { pipeline } = offsetHarness(null);
    for (const attempt of [pipeline.offset.reset(), pipeline.offset.undo(), pipeline.offset.export()])
      await expect(attempt).rejects.toMatchObject({ code: 'PIPELINE_NO_OFFSET' });
  });
});

describe.each(CHANGES)('%s', (_, change) => {
  const harness = () => {
    const made = offsetHarness(offsetAt(50));
    made.store.wasReplaced = { offset: offsetAt(40), replacedAt: '2026-01-01T00:00:00.000Z' };
    return made;
  };

  it.each(['running', 'standby', 'starting', 'stopping'])(
    'is refused while a process is %s',
    async (state) => {
      const { pipeline, store } = harness();
      store.instances.reports.push(instance('failed'), instance(state));
      const error: unknown = await change(pipeline.offset).catch((reason: unknown) => reason);
      expect(error).toMatchObject({ code: 'PIPELINE_RUNNING' });
      expect((error as Error).message).toContain(`process 77 on shop-1 (${state})`);
      expect(store.saved).toEqual(offsetAt(50));
    },
  );

  it('is refused while a process that has no SQL store holds the lock', async () => {
    const { pipeline, store, source } = harness();
    const state = await source.inspect();
    source.inspect = () => Promise.resolve({ ...state, isOwned: true });
    await expect(change(pipeline.offset)).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
    // The lock of a crashed owner that had one can outlast its report.
    store.saved = offsetAt(50, { identity: { ...IDENTITY, lettersWait: 'yes' } });
    await change(pipeline.offset);
    expect((await pipeline.offset.show()).offset?.watermark).not.toBe('p50');
  });

  it('ignores processes that have failed', async () => {
    const { pipeline, store } = harness();
    store.instances.reports.push(instance('failed'));
    await change(pipeline.offset);
    expect(store.saved?.watermark).not.toBe('p50');
  });

  it('calls review first, and changes nothing if that throws', async () => {
    const { pipeline, store } = harness();
    const reviewed: unknown[] = [];
    const review = (move?: unknown): void => {
      reviewed.push(move);
      throw new Error('no');
    };
    await expect(change(pipeline.offset, review)).rejects.toThrow('no');
    expect(reviewed).toMatchObject([{ from: 'p50' }]);
    expect(store.saved).toEqual(offsetAt(50));
  });

  it('is refused if the pipeline starts during the review', async () => {
    const { pipeline, store } = harness();
    const review = (): void => void store.instances.reports.push(instance('running'));
    await expect(change(pipeline.offset, review)).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
    expect(store.saved).toEqual(offsetAt(50));
  });

  it('does not overwrite a concurrent change', async () => {
    const { pipeline, store } = harness();
    store.before = () => {
      store.saved = offsetAt(51);
    };
    await expect(change(pipeline.offset)).rejects.toMatchObject({ code: 'PIPELINE_OFFSET_MOVED' });
    expect(store.saved).toEqual(offsetAt(51));
  });

  it('is refused while the pipeline starts in this process', async () => {
    const { pipeline, source } = harness();
    source.open = () => new Promise<never>(() => undefined);
    void pipeline.start();
    await expect(change(pipeline.offset)).rejects.toMatchObject({ code: 'PIPELINE_RUNNING' });
  });
});
