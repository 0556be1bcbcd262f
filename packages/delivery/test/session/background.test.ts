import { OwnershipLostError, StrandlineError, type OpenRequest } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { LivePipeline } from '../../src/live-pipeline.js';
import { NO_RECOVERY, type RunnerRecovery } from '../../src/runners/recovery.js';
import type { BackgroundWork } from '../../src/session/background.js';
import { events, FakeStore, gate, pipelineConfig, position } from '../helpers/fixtures.js';
import { pass, useManualClock } from '../helpers/manual-clock.js';
import { IDENTITY, ScriptedLog } from '../helpers/scripted-log.js';
import type { ScriptedStream } from '../helpers/scripted-stream.js';

useManualClock();

const BROKEN_LOG = new StrandlineError('LOG_POSITION', 'The log is damaged.', 'Repair it.');

/** A pipeline whose handler runs until `handler` is opened, so that its session cannot end before. */
class Owner {
  readonly handler = gate();
  readonly log = new ScriptedLog();
  readonly streams: ScriptedStream[] = [];
  readonly pipeline: LivePipeline;
  hasEnded = false;

  constructor(hooks: Partial<RunnerRecovery>) {
    const open = async (request: OpenRequest): Promise<ScriptedStream> => {
      const stream = this.log.stream(await request.claim({ identity: IDENTITY, watermark: position(0) }));
      this.streams.push(stream);
      return stream;
    };
    const source = Object.assign(this.log, { open });
    const config = pipelineConfig({ source, offsets: new FakeStore(), handle: () => this.handler.promise });
    this.pipeline = new LivePipeline(config, {
      ...NO_RECOVERY,
      forRunner: (parts) => ({ ...NO_RECOVERY.forRunner(parts), ...hooks }),
    });
    const ended = (): boolean => (this.hasEnded = true);
    void this.pipeline.finished.then(ended, ended);
  }

  async start(): Promise<this> {
    await Promise.all([this.pipeline.start(), pass(100)]);
    this.log.append(...events('a'));
    await pass(100);
    return this;
  }

  async stop(): Promise<void> {
    this.handler.open();
    await Promise.all([this.pipeline.stop(), pass(5_000)]);
  }
}

/** Work that notes its signal, and ends when the test says so. */
function work(): { run: BackgroundWork; signals: AbortSignal[]; end: () => void } {
  const [signals, ended] = [[] as AbortSignal[], gate()];
  const run: BackgroundWork = (signal) => {
    signals.push(signal);
    return ended.promise;
  };
  return { run, signals, end: ended.open.bind(ended) };
}

describe('background work is aborted before the handlers have ended', () => {
  test.each<[string, (owner: Owner) => unknown]>([
    ['by a stop', ({ pipeline }) => void pipeline.stop()],
    ['by an error of the log', ({ streams }) => streams[0]?.fail(BROKEN_LOG)],
    ['by a loss of ownership', ({ streams }) => streams[0]?.lose(new OwnershipLostError('Taken over.'))],
  ])('%s', async (_, endSession) => {
    const [early, beside] = [work(), work()];
    const owner = await new Owner({
      claimed: (_stream, background) => Promise.resolve(void background.start(early.run)),
      workBeside: () => [beside.run],
    }).start();
    const aborted = (): boolean[] => [...early.signals, ...beside.signals].map((signal) => signal.aborted);
    expect(aborted()).toEqual([false, false]);

    endSession(owner);
    await pass(0);
    expect(aborted()).toEqual([true, true]);
    expect(owner.pipeline.status().running).toBe(1);
    await owner.stop();
  });
});

test('the next session starts the work again, with a new signal', async () => {
  const { run, signals, end } = work();
  const owner = await new Owner({ workBeside: () => [run] }).start();
  owner.streams[0]?.lose(new OwnershipLostError('Taken over.'));
  end();
  owner.handler.open();
  await pass(1_000);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  await owner.stop();
});

test('a stop waits for the work, before it closes the log', async () => {
  const { run, end } = work();
  const owner = await new Owner({ workBeside: () => [run] }).start();
  owner.handler.open();
  void owner.pipeline.stop();
  await pass(1_000);
  expect([owner.hasEnded, owner.streams[0]?.closed]).toEqual([false, 0]);
  end();
  await pass(100);
  expect(owner.hasEnded).toBe(true);
});

test('work that ignores its signal does not block a stop', async () => {
  const owner = await new Owner({ workBeside: () => [work().run] }).start();
  owner.handler.open();
  void owner.pipeline.stop();
  await pass(2_100);
  expect(owner.hasEnded).toBe(true);
  expect(owner.pipeline.status()).toMatchObject({ state: 'stopped', savedWatermark: position(1) });
});
