import { StrandlineError, type CommitResult, type Executor, type PositionRange } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { Committer, type CommitPrerequisite } from '../../src/engine/committer.js';
import { SessionContext } from '../../src/engine/session-context.js';
import {
  event,
  FakeStore,
  gate,
  recordingLog,
  offsetAt,
  pipelineConfig,
  position,
} from '../helpers/fixtures.js';
import { ScriptedStream } from '../helpers/scripted-stream.js';
import { useManualClock } from '../helpers/manual-clock.js';

const INTERVAL = 100;
const WINDOW = 10;

function unavailable(): StrandlineError {
  return new StrandlineError('OFFSETS_UNAVAILABLE', 'Redis is unreachable.', 'Start it.', {
    transient: true,
  });
}

/** A committer over a scripted store, at revision 40 of epoch 3. */
class Setup {
  readonly store = new FakeStore();
  readonly logs = recordingLog();
  readonly executor: Executor;
  readonly committer: Committer;
  readonly saved: string[] = [];
  readonly failures: unknown[] = [];
  fenced = 0;
  remaining: PositionRange[] = [];
  identity: Record<string, string> = { system: '7301' };
  #admitted = 0;

  constructor(prerequisite: CommitPrerequisite | null = null) {
    const config = pipelineConfig({
      offsets: this.store,
      commitInterval: INTERVAL,
      window: { events: WINDOW },
      concurrency: 100,
    });
    const stream = Object.defineProperty(new ScriptedStream(offsetAt(0)), 'identity', {
      get: () => this.identity,
    });
    const context = new SessionContext(
      { config, stream, log: this.logs.log },
      {
        settled: () => undefined,
        dispatch: () => undefined,
        failed: (error) => this.failures.push(error),
        lost: () => {
          this.fenced += 1;
        },
      },
    );
    this.executor = context.executor;
    this.committer = new Committer(
      context,
      () => ({ completed: [...this.executor.progress.completed(), ...this.remaining], settledBefore: null }),
      (watermark) => this.saved.push(watermark),
      prerequisite,
    );
    this.committer.start();
  }

  /** Admits and settles events, each with a key of its own. */
  settle(count: number): void {
    for (let i = 0; i < count; i += 1) {
      this.#admitted += 1;
      this.executor.admit(event(`k${String(this.#admitted)}`, this.#admitted));
      const strand = this.executor.take();
      if (strand === null) throw new Error('no strand is ready');
      this.executor.succeed(strand);
    }
  }

  get watermarks(): string[] {
    return this.store.commits.map(({ watermark }) => watermark);
  }
}

const intervals = (count: number): Promise<unknown> => vi.advanceTimersByTimeAsync(count * INTERVAL);

useManualClock();

describe('the offset', () => {
  it('is saved at the next interval, and not before', async () => {
    const setup = new Setup();
    setup.settle(2);
    await vi.advanceTimersByTimeAsync(INTERVAL - 1);
    expect(setup.store.commits).toEqual([]);
    await vi.advanceTimersByTimeAsync(1);
    expect(setup.store.commits).toEqual([
      {
        identity: { system: '7301' },
        watermark: position(2),
        completed: [],
        epoch: 3,
        revision: 41,
        savedAt: new Date().toISOString(),
      },
    ]);
    expect(setup.saved).toEqual([position(2)]);
    expect(setup.committer.watermark).toBe(position(2));
    expect(setup.committer.unsaved).toBe(0);
  });

  it('is not saved again while it is unchanged', async () => {
    const setup = new Setup();
    await intervals(5);
    setup.settle(1);
    await intervals(5);
    expect(setup.watermarks).toEqual([position(1)]);
  });

  it('is saved again when only the completed ranges grow, so that a crash does not redeliver them', async () => {
    const setup = new Setup();
    setup.executor.admit(event('slow', 1_000));
    const slow = setup.executor.take();
    setup.settle(1);
    await intervals(1);
    setup.settle(1);
    await intervals(1);
    expect(setup.watermarks).toEqual([position(0), position(0)]);
    expect(setup.store.last.completed).toEqual([{ first: position(1), last: position(2) }]);
    if (slow !== null) setup.executor.succeed(slow);
  });

  it('includes the ranges of an earlier owner that the stream has not passed', async () => {
    const setup = new Setup();
    setup.remaining = [{ first: position(70), last: position(75) }];
    setup.settle(1);
    await intervals(1);
    expect(setup.store.last.completed).toEqual(setup.remaining);
  });

  it('carries the current identity of the log, not the one at the claim', async () => {
    const setup = new Setup();
    setup.identity = { system: '7301', timeline: '2' };
    setup.settle(1);
    await intervals(1);
    expect(setup.store.last.identity).toEqual({ system: '7301', timeline: '2' });
  });
});

describe('one commit at a time', () => {
  it('the next commit waits for the reply, and then saves everything settled since', async () => {
    const setup = new Setup();
    const answer = gate<CommitResult>();
    setup.store.answer = () => answer.promise;
    setup.settle(1);
    await intervals(1);
    setup.settle(3);
    await intervals(10);
    expect(setup.watermarks).toEqual([position(1)]);
    setup.store.answer = () => 'saved';
    answer.open('saved');
    await intervals(1);
    expect(setup.watermarks).toEqual([position(1), position(4)]);
    expect(setup.store.commits.map(({ revision }) => revision)).toEqual([41, 42]);
    expect(setup.store.mostAtOnce).toBe(1);
  });

  it('confirms the watermark that was sent, not the current one', async () => {
    const setup = new Setup();
    const answer = gate<CommitResult>();
    setup.store.answer = () => answer.promise;
    setup.settle(1);
    await intervals(1);
    setup.settle(2);
    expect(setup.saved).toEqual([]);
    answer.open('saved');
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.saved).toEqual([position(1)]);
    expect(setup.committer.unsaved).toBe(2);
  });
});

describe('hurry', () => {
  it('saves at once when half of the window is settled and unsaved', async () => {
    const setup = new Setup();
    setup.settle(WINDOW / 2 - 1);
    setup.committer.hurry();
    expect(setup.store.commits).toEqual([]);
    setup.settle(1);
    setup.committer.hurry();
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.watermarks).toEqual([position(WINDOW / 2)]);
  });

  it('starts no second commit while one is in progress', async () => {
    const setup = new Setup();
    const answer = gate<CommitResult>();
    setup.store.answer = () => answer.promise;
    setup.settle(WINDOW);
    setup.committer.hurry();
    setup.settle(WINDOW);
    setup.committer.hurry();
    setup.committer.hurry();
    await intervals(2);
    expect(setup.store.commits).toHaveLength(1);
    answer.open('saved');
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.store.mostAtOnce).toBe(1);
  });

  it('does not retry an unreachable store early, and does nothing after the committer has stopped', async () => {
    const setup = new Setup();
    setup.store.answer = () => Promise.reject(unavailable());
    setup.settle(WINDOW);
    await intervals(1);
    expect(setup.store.commits).toHaveLength(1);
    for (let i = 0; i < 5; i += 1) setup.committer.hurry();
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.store.commits).toHaveLength(1);
    setup.store.answer = () => 'saved';
    await intervals(1);
    await setup.committer.finish();
    setup.settle(WINDOW);
    setup.committer.hurry();
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.store.commits).toHaveLength(2);
  });
});

describe('an unreachable store', () => {
  it('is retried at each interval, with one log line, and nothing counts as saved', async () => {
    const setup = new Setup();
    setup.store.answer = () => Promise.reject(unavailable());
    setup.settle(3);
    await intervals(4);
    expect(setup.store.commits.length).toBeGreaterThanOrEqual(4);
    expect(setup.committer.available).toBe(false);
    expect(setup.committer.unsaved).toBe(3);
    expect(setup.committer.watermark).toBe(position(0));
    expect(setup.saved).toEqual([]);
    expect(setup.failures).toEqual([]);
    expect(setup.logs.matching('cannot save')).toHaveLength(1);
  });

  it('receives everything when it recovers, under a higher revision than any sent before', async () => {
    const setup = new Setup();
    setup.store.answer = () => Promise.reject(unavailable());
    setup.settle(3);
    await intervals(3);
    const tried = setup.store.last.revision;
    setup.settle(1);
    setup.store.answer = () => 'saved';
    await intervals(1);
    expect(setup.store.last).toMatchObject({ watermark: position(4), revision: tried + 1 });
    expect(setup.saved).toEqual([position(4)]);
    expect(setup.committer.available).toBe(true);
    expect(setup.logs.matching('is reachable again')).toHaveLength(1);
  });

  it('is logged again in a second outage', async () => {
    const setup = new Setup();
    for (const [isUnreachable, n] of [
      [true, 1],
      [false, 1],
      [true, 1],
    ] as const) {
      setup.store.answer = () => (isUnreachable ? Promise.reject(unavailable()) : 'saved');
      setup.settle(n);
      await intervals(2);
    }
    expect(setup.logs.matching('cannot save')).toHaveLength(2);
  });
});

describe('an unreachable SQL store', () => {
  /** Like the checkpointer, it has nothing to write while no event settles. */
  class Checkpoints implements CommitPrerequisite {
    readonly needsCommit = false;
    isFailing = false;
    isDown = true;
    hasWrite = true;

    beforeCommit(): Promise<object> {
      if (this.hasWrite) this.isFailing = this.isDown;
      return this.hasWrite && this.isDown ? Promise.reject(unavailable()) : Promise.resolve({});
    }

    unchanged = (): object => ({});
    close = (): Promise<void> => Promise.resolve();
  }

  const linesOf = ({ logs }: Setup): string[] =>
    logs.matching('').map(({ message }) => message.replace(/[,;].*/, ''));

  it('is named, and has recovered only when it has accepted a write', async () => {
    const checkpoints = new Checkpoints();
    const setup = new Setup(checkpoints);
    for (const hasWrite of [true, false, true, false]) {
      checkpoints.hasWrite = hasWrite;
      setup.settle(1);
      await intervals(2);
    }
    expect(linesOf(setup)).toEqual(['cannot save the checkpoint in the SQL store']);
    Object.assign(checkpoints, { isDown: false, hasWrite: true });
    setup.settle(1);
    await intervals(3);
    expect(linesOf(setup).slice(1)).toEqual(['the SQL store accepts checkpoints again']);
  });

  it('hides neither the outage of the offset store nor its end', async () => {
    const setup = new Setup(new Checkpoints());
    setup.settle(1);
    await intervals(2);
    expect(setup.committer.awaited).toBe('SQL store');
    setup.store.answer = () => Promise.reject(unavailable());
    await intervals(2);
    expect(setup.committer.awaited).toBe('offset store');
    setup.store.answer = () => 'saved';
    await intervals(2);
    expect(linesOf(setup)).toEqual([
      'cannot save the checkpoint in the SQL store',
      'cannot save the offset',
      'the offset store is reachable again',
    ]);
  });
});

describe('commit results', () => {
  it('fenced: nothing is confirmed, and the session loses ownership', async () => {
    const setup = new Setup();
    setup.store.answer = () => 'fenced';
    setup.settle(1);
    await intervals(1);
    expect(setup.fenced).toBe(1);
    expect(setup.saved).toEqual([]);
    expect(setup.committer.watermark).toBe(position(0));
  });

  it('stale: nothing is confirmed, and the next commit tries with a newer revision', async () => {
    const setup = new Setup();
    setup.store.answer = () => 'stale';
    setup.settle(1);
    await intervals(1);
    expect(setup.saved).toEqual([]);
    setup.store.answer = () => 'saved';
    await intervals(1);
    expect(setup.store.commits.map(({ revision }) => revision)).toEqual([41, 42]);
    expect(setup.saved).toEqual([position(1)]);
  });

  it('restored: it is saved, and a warning says that the store had lost it', async () => {
    const setup = new Setup();
    setup.store.answer = () => 'restored';
    setup.settle(1);
    await intervals(1);
    expect(setup.saved).toEqual([position(1)]);
    expect(setup.logs.matching('had lost the offset')).toMatchObject([{ level: 'warn' }]);
  });

  it.each([
    ['the stored offset is corrupt', new StrandlineError('OFFSETS_CORRUPT', 'Not an offset.', 'Inspect it.')],
    ['the store has a bug', new TypeError('x is not a function')],
    ['the store throws a string', 'odd'],
  ])('%s: the session fails with that error', async (_, error) => {
    const setup = new Setup();
    // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- that is what is tested
    setup.store.answer = () => Promise.reject(error);
    setup.settle(1);
    await intervals(1);
    expect(setup.failures).toEqual([error]);
    expect(setup.saved).toEqual([]);
  });
});

describe('finish', () => {
  it('saves the remaining progress, and leaves no timer', async () => {
    const setup = new Setup();
    setup.settle(2);
    await setup.committer.finish();
    expect(setup.watermarks).toEqual([position(2)]);
    expect(vi.getTimerCount()).toBe(0);
    await intervals(3);
    expect(setup.store.commits).toHaveLength(1);
  });

  it('waits for the commit in progress, and then saves later progress', async () => {
    const setup = new Setup();
    const answer = gate<CommitResult>();
    setup.store.answer = () => answer.promise;
    setup.settle(1);
    await intervals(1);
    setup.settle(1);
    setup.store.answer = () => 'saved';
    const finished = setup.committer.finish();
    await vi.advanceTimersByTimeAsync(0);
    expect(setup.store.commits).toHaveLength(1);
    answer.open('saved');
    await finished;
    expect(setup.watermarks).toEqual([position(1), position(2)]);
    expect(setup.store.mostAtOnce).toBe(1);
    expect(setup.saved).toEqual([position(1), position(2)]);
    expect(vi.getTimerCount()).toBe(0);
  });

  it('returns although the store is unreachable', async () => {
    const setup = new Setup();
    setup.store.answer = () => Promise.reject(unavailable());
    setup.settle(1);
    await setup.committer.finish();
    expect(setup.saved).toEqual([]);
    expect(vi.getTimerCount()).toBe(0);
  });
});

it('saves what was read, but not the watermark, while the SQL store does not answer', async () => {
  let answer: (fields: Record<string, string>) => void = () => undefined;
  const setup = new Setup({
    needsCommit: false,
    beforeCommit: () => new Promise((resolve) => (answer = resolve)),
    unchanged: () => ({ checkpoint: 'old' }),
    close: () => Promise.resolve(),
  });
  setup.settle(2);
  setup.identity = { lastEvent: position(2) };
  await intervals(2);
  expect(setup.store.commits).toMatchObject([
    { watermark: position(0), identity: { lastEvent: position(2), checkpoint: 'old' }, revision: 41 },
  ]);
  expect(setup.saved).toEqual([]);
  answer({ checkpoint: 'new' });
  await intervals(0);
  expect(setup.store.commits[1]).toMatchObject({
    watermark: position(2),
    identity: { checkpoint: 'new' },
    revision: 42,
  });
});
