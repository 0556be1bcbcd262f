import { StrandlineError } from '@strandline/core';
import { rowsInTurn, scriptedEvent, ScriptedPartitions, testRandom, waitUntil } from '@strandline/test-kit';
import { expect, test, vi } from 'vitest';
import { byKey, HistoryStage } from '../shared/history-stage.js';

const EARLIEST = { from: 'earliest' } as const;

test('writes that fail before or after their commit record each event once', async () => {
  await using stage = await HistoryStage.create('postgres');
  const existing = await stage.outbox.insert(rowsInTurn(30, 3));
  const deadLetters = stage.store();
  const store = deadLetters.history?.('required') ?? expect.unreachable();
  const write = store.write.bind(store);
  const lost = new StrandlineError('LETTERS_UNAVAILABLE', 'No answer.', 'None.', { transient: true });
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const source = stage.source('snapshot');
  const handle = (event: Parameters<typeof byKey>[0][number]) =>
    released.then(() => void stage.handled.push(event));
  const pipeline = await stage.start({ source, deadLetters, handle, window: { events: 8 } });
  let calls = 0;
  const failing = vi.spyOn(store, 'write').mockImplementation(async (fence, change) => {
    calls += 1;
    if (calls % 2 === 0) return write(fence, change);
    if (testRandom() < 0.7) await write(fence, change);
    throw lost;
  });
  release();
  const ids = [...existing, ...(await stage.outbox.insert(rowsInTurn(30, 3)))];
  await stage.untilHandled(ids);
  await waitUntil('the offset is saved', () => pipeline.status().unsaved === 0);
  failing.mockRestore();
  await pipeline.stop();

  expect(calls).toBeGreaterThan(4);
  expect(byKey(await stage.replay(EARLIEST, { source }))).toEqual(byKey(stage.handled));
});

test("removing a pipeline's rows removes its history", async () => {
  await using stage = await HistoryStage.create('mysql');
  const deadLetters = stage.store();
  await using _store = { [Symbol.asyncDispose]: () => deadLetters.close() };
  const store = deadLetters.history?.('required') ?? expect.unreachable();
  const fence = { pipeline: 'p', epoch: 1 };
  await store.claim(fence, { retention: 60_000, payloads: false });
  await store.write(fence, { revision: 0, spans: [], append: null, pending: ['1'], settled: [] });

  await deadLetters.pipelineRows?.(['p'], { remove: true });
  expect(await store.state('p')).toBeNull();
});

test('after the log was restored, a replay has the new events and not the void ones', async () => {
  await using stage = await HistoryStage.create('postgres');
  const group = new ScriptedPartitions(1);
  const options = () => ({
    history: { payloads: true },
    source: Object.assign(group.source(), { first: [0] }),
  });
  const run = async (...ids: string[]): Promise<void> => {
    await using _pipeline = await stage.start(options());
    await stage.untilHandled(ids);
  };
  group.append(0, 'a', 'a', 'a');
  await run('0-3');
  group.log[0]?.splice(1, 2, { ...scriptedEvent(0, 2, 'a'), id: 'restored' });
  await stage.define(options()).offset.set({ position: '0:1' });
  await run('restored');

  const replayed = await stage.replay({ ...EARLIEST, key: 'a' }, options());
  expect(replayed.map(({ id }) => id)).toEqual(['0-1', 'restored']);
});
