import { StrandlineError, type HistorySpan, type HistoryStore } from '@strandline/core';
import { completeHistory, completeSource } from '@strandline/delivery';
import { expect, test, vi } from 'vitest';
import type { PipelineConfig } from '../../../delivery/src/config/config.js';
import type { HistoryConfig } from '../../../delivery/src/config/history.js';
import { BookmarkOperations } from '../../src/operations/bookmarks.js';
import type { OperationsContext } from '../../../delivery/src/commands/context.js';
import { openReplay } from '../../../recovery/src/replay/reading/open-replay.js';
import { parseReplayOptions, type ReplayOptions } from '../../../recovery/src/replay/request/options.js';
import { position } from '../../../delivery/test/helpers/fixtures.js';
import { ReplayHarness } from './replay-harness.js';

const identity = { system: '7301' };

const row = {
  id: '1',
  key: 'a',
  position: 'snapshot:["1"]',
  transaction: {},
  content: { payloadText: '{}' },
};

/** The config of a pipeline whose history has one span. Only a snapshot has an entry. */
function configOf(
  harness: ReplayHarness,
  span: Pick<HistorySpan, 'after' | 'through'> & Partial<HistorySpan>,
): PipelineConfig {
  const spans = [{ id: 1, identity, since: null, obsolete: false, ...span }];
  const store = {
    state: () => Promise.resolve({ spans }),
    hold: () => Promise.resolve(),
    read: (_: string, { span: id }: { span: number }) =>
      id === 1 && span.after === 'snapshot:start' ? [[row]] : [],
  } as unknown as HistoryStore;
  const history: HistoryConfig = { store: completeHistory(store), retention: 60_000, payloads: false };
  const config = {
    name: 'shop',
    source: completeSource(harness.log),
    offsets: harness.offsets,
    code: { current: { handle: harness.handle } },
    history,
  };
  return config as unknown as PipelineConfig;
}

test.each<ReplayOptions['from']>(['earliest', { time: '7d' }])(
  'a replay from %j is refused while the start snapshot is being read',
  async (from) => {
    const harness = new ReplayHarness();
    const watermark = 'snapshot:["5"]';
    await harness.offsets.claim('shop', { identity, watermark });
    const config = configOf(harness, { after: 'snapshot:start', through: watermark });
    const request = parseReplayOptions({ from }, config);
    const opening = openReplay({
      config,
      request,
      signal: new AbortController().signal,
      log: harness.logs.log,
    });
    await expect(opening).rejects.toMatchObject({ code: 'REPLAY_INCOMPLETE' });
    expect([...harness.offsets.offsets.keys()]).toEqual(['shop']);
  },
);

test('a replay that repeats rows of the snapshot also repeats the later events of the log', async () => {
  const harness = new ReplayHarness();
  const config = configOf(harness, { after: 'snapshot:start', through: position(0) });
  const request = parseReplayOptions({ from: 'earliest' }, config);
  const replay = { config, request, signal: new AbortController().signal, log: harness.logs.log };
  const first = await openReplay(replay);
  await harness.offsets.commit(request.name, {
    ...(first.offset ?? expect.fail('It has no offset.')),
    revision: 1,
    watermark: 'snapshot:["1"]',
    completed: [
      { first: 'snapshot:["3"]', last: 'snapshot:["4"]' },
      { first: position(2), last: position(3) },
    ],
  });
  expect((await openReplay(replay)).offset).toMatchObject({ watermark: 'snapshot:["1"]', completed: [] });
});

test('a bookmark at a relative time is found in the history when the log is gone', async () => {
  const harness = new ReplayHarness();
  vi.spyOn(harness.log, 'reader').mockRejectedValue(new StrandlineError('PG_HISTORY_GONE', 'Gone.', 'None.'));
  Object.assign(harness.offsets.bookmarks, { create: () => Promise.resolve('created') });
  const config = configOf(harness, { after: position(2), through: position(9) });
  const context = { ...config, log: harness.logs.log, identity: { check: () => Promise.resolve() } };
  const bookmarks = new BookmarkOperations(context as unknown as OperationsContext, config);
  expect(await bookmarks.create('b', { time: '7d' })).toMatchObject({ position: position(2) });
});

test.each([
  { id: 1, isComplete: true },
  { id: 2, isComplete: false },
])(
  'a whole log is a complete replay only if the first span was recorded in it: span $id',
  async ({ id, isComplete }) => {
    const harness = new ReplayHarness();
    const state = await harness.log.inspect();
    vi.spyOn(harness.log, 'inspect').mockResolvedValue({ ...state, isWhole: true });
    const since = '2026-01-01T00:00:05.000Z';
    const config = configOf(harness, { id, since, after: position(4), through: position(9) });
    const open = (from: ReplayOptions['from']) => {
      const request = parseReplayOptions({ from, dryRun: true }, config);
      return openReplay({ config, request, signal: new AbortController().signal, log: harness.logs.log });
    };
    expect((await open('earliest')).omissions).toHaveLength(isComplete ? 0 : 1);
    const fromTime = await open({ time: '2025-12-31T00:00:00Z' }).then(
      ({ omissions }) => omissions,
      (error: unknown) => (error as StrandlineError).code,
    );
    expect(fromTime).toEqual(isComplete ? [] : 'REPLAY_INCOMPLETE');
  },
);
