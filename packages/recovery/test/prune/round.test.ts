import type { PipelineOffsets } from '@strandline/core';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { Candidates } from '../../src/prune/candidates.js';
import { PruneTracker } from '../../src/prune/tracker.js';
import { PartitionBackoff } from '../../src/prune/throttle.js';
import { pruneSchema } from '../../../delivery/src/config/prune.js';
import { HistoryGuard } from '../../src/prune/history-guard.js';
import { PipelineRegistry } from '../../src/prune/registry.js';
import { PruneRound } from '../../src/prune/round.js';
import { Settlement } from '../../src/prune/settlement.js';
import { FakeStore, recordingLog } from '../../../delivery/test/helpers/fixtures.js';
import { FakeOutbox } from './fake-outbox.js';

function storeOf(outbox: FakeOutbox, hidden?: string): PipelineOffsets {
  const registered = (): ReturnType<FakeOutbox['registered']> =>
    outbox.registered().filter(({ pipeline }) => pipeline !== hidden);
  return Object.assign(new FakeStore(), {
    list: () => Promise.resolve(registered()),
    load: (name: string) =>
      Promise.resolve(registered().find(({ pipeline }) => pipeline === name)?.offset ?? null),
  });
}

interface RoundOptions {
  readonly hidden?: string;
  readonly chunk?: number;
  readonly timeout?: number;
  readonly backoff?: PartitionBackoff;
}

function roundOf(
  outbox: FakeOutbox,
  { hidden, chunk = 4, timeout = Infinity, backoff = new PartitionBackoff() }: RoundOptions = {},
): {
  readonly round: PruneRound;
  readonly tracker: PruneTracker;
  readonly stop: AbortController;
} {
  const config = pruneSchema.parse({ keep: 0, chunk, duty: 1 });
  const tracker = new PruneTracker();
  const stop = new AbortController();
  const { signal } = stop;
  const registry = new PipelineRegistry({ offsets: storeOf(outbox, hidden) }, ['one']);
  const settlement = new Settlement({
    pruner: outbox,
    registry,
    pipeline: 'one',
    names: ['one'],
    tracker,
    timeout,
    signal,
  });
  const round = new PruneRound({
    pruner: outbox,
    settlement,
    config,
    tracker,
    signal,
    log: recordingLog().log,
    candidates: new Candidates(),
    history: new HistoryGuard({
      pruner: outbox,
      registry,
      store: undefined,
      pipeline: 'one',
      isRecording: false,
      controls: storeOf(outbox).controls,
    }),
    backoff,
  });
  return { round, tracker, stop };
}

/** Uniform numbers from 0 to 1 (Park and Miller). */
function chanceOf(seed: number): () => number {
  let state = (Math.abs(seed) % 2_147_483_646) + 1;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}

/** An outbox on which transactions and pipelines take 150 random steps between the pruner's calls, and then finish. */
function busyOutbox(chance: () => number): FakeOutbox {
  let steps = 150;
  let ids = 100;
  const outbox = new FakeOutbox(() => {
    for (let n = 0; n < 3; n += 1) {
      const dice = steps > 0 ? chance() : 1;
      steps -= 1;
      const open = outbox.rows.filter(({ commit }) => commit === null);
      // Half of the new ids are smaller than all earlier ones, so id order is not commit order.
      if (dice < 0.25 && open.length < 5)
        outbox.begin(chance() < 0.5 ? (ids += 1) : 100 - (ids += 1), chance() < 0.3 ? 'old' : null);
      else if (dice < 0.6 && open[0] !== undefined)
        outbox.commit(open[Math.floor(chance() * open.length)] ?? open[0]);
      else if (dice < 0.9 || steps <= 0) {
        if (steps <= 0) for (const row of open) outbox.commit(row);
        for (const [name, at] of outbox.watermarks)
          outbox.watermarks.set(
            name,
            Math.min(outbox.log, steps <= 0 ? outbox.log : at + Math.floor(chance() * 4)),
          );
      }
    }
  });
  outbox.watermarks.set('one', 0).set('two', 0);
  for (let id = 0; id < 6; id += 1) outbox.commit(outbox.begin(id));
  return outbox;
}

describe('a round', () => {
  it('deletes no row that a pipeline has not settled, under any interleaving', async () => {
    await fc.assert(
      fc.property(fc.integer(), async (seed) => {
        const outbox = busyOutbox(chanceOf(seed));
        for (let n = 0; n < 6; n += 1) await roundOf(outbox, { timeout: -1 }).round.run();
        expect(outbox.violations).toEqual([]);
      }),
      { numRuns: 200 },
    );
  });

  it('that ignores a pipeline is detected by the fake outbox', async () => {
    const outbox = new FakeOutbox();
    outbox.watermarks.set('one', 1).set('two', 0);
    outbox.commit(outbox.begin(1));
    expect(await roundOf(outbox, { hidden: 'two' }).round.run()).toBe('done');
    expect(outbox.violations).toEqual(['row 1 at 1, settled 0']);
  });

  it('waits, and names the pipeline that holds it back', async () => {
    const outbox = new FakeOutbox();
    outbox.watermarks.set('one', 1).set('two', 0);
    outbox.commit(outbox.begin(1));
    const { round, tracker } = roundOf(outbox, { timeout: 0 });
    expect(await round.run()).toBe('heldBack');
    expect(tracker.status).toMatchObject({ heldBack: [{ who: 'pipeline two', at: 'p0' }], candidates: 1 });
    expect(outbox.removed).toBe(0);
    outbox.watermarks.set('two', 1);
    expect(await round.run()).toBe('done');
    expect(tracker.status).toMatchObject({ heldBack: [], candidates: 0, rowsDeleted: 1 });
  });

  it('skips a locked row', async () => {
    const outbox = new FakeOutbox();
    for (let id = 1; id <= 9; id += 1) outbox.commit(outbox.begin(id));
    outbox.watermarks.set('one', 9);
    outbox.locked.add(5);
    const { round, tracker } = roundOf(outbox, { chunk: 8 });
    expect(await round.run()).toBe('heldBack');
    expect(outbox.rows.map(({ id }) => id)).toEqual([5]);
    expect(tracker.status).toMatchObject({
      rowsDeleted: 8,
      candidates: 1,
      heldBack: [{ who: 'another session', why: 'it has locked rows that are due for deletion: 1' }],
    });
    expect(tracker.status.pauses.locked).toBeGreaterThan(0);
  });

  it('stops deleting once an offset was set back', async () => {
    let calls = 0;
    const outbox = new FakeOutbox(() => {
      calls += 1;
    });
    for (let id = 1; id <= 3; id += 1) outbox.commit(outbox.begin(id));
    outbox.watermarks.set('one', 3);
    const remove = outbox.heldBack.bind(outbox);
    let asked = 0;
    // The rows are settled at the first two checks, but not at the one before the deletion.
    outbox.heldBack = (end, pipelines) => {
      asked += 1;
      if (asked > 2) outbox.watermarks.set('one', 1);
      return remove(end, outbox.registered().length === pipelines.length ? outbox.registered() : pipelines);
    };
    expect(await roundOf(outbox, { timeout: 0 }).round.run()).toBe('heldBack');
    expect(outbox.removed).toBe(0);
    expect(calls).toBeGreaterThan(0);
  });

  it('checks for new pipelines after a pause, and is held back by one that is behind', async () => {
    vi.useFakeTimers();
    try {
      const outbox = new FakeOutbox();
      outbox.watermarks.set('one', 3);
      for (let id = 1; id <= 3; id += 1) outbox.commit(outbox.begin(id));
      outbox.loads = { active: 1_000, replicas: [] };
      const { round, tracker } = roundOf(outbox, { timeout: 0 });
      const outcome = round.run();
      await vi.advanceTimersByTimeAsync(1_500);
      expect(tracker.status.paused?.kind).toBe('busy');
      outbox.watermarks.set('new', 0);
      outbox.loads = { active: 0, replicas: [] };
      await vi.advanceTimersByTimeAsync(1_500);
      expect(await outcome).toBe('heldBack');
      expect(tracker.status.heldBack).toMatchObject([{ who: 'pipeline new' }]);
      expect(outbox.removed).toBe(0);
    } finally {
      vi.useRealTimers();
    }
  });

  it('checks for new pipelines before it drops a partition', async () => {
    const outbox = new FakeOutbox();
    outbox.watermarks.set('one', 1);
    outbox.commit(outbox.begin(1, 'old'));
    const heldBack = outbox.heldBack.bind(outbox);
    outbox.heldBack = async (...asked) => {
      const answer = await heldBack(...asked);
      // The new pipeline registers just after the detached partition was found to be settled.
      if (outbox.aside.size > 0 && (checks += 1) === 2) outbox.watermarks.set('new', 0);
      return answer;
    };
    let checks = 0;
    const { round, tracker } = roundOf(outbox, { timeout: 0 });
    expect(await round.run()).toBe('heldBack');
    expect(tracker.status.heldBack).toMatchObject([{ who: 'pipeline new' }]);
    expect(outbox.dropped).toBe(0);
  });

  it('backs off from partitions for a growing number of rounds after one was locked', async () => {
    const outbox = new FakeOutbox();
    outbox.watermarks.set('one', 0);
    for (let n = 1; n <= 30; n += 1) outbox.begin(n, `old${String(n)}`);
    let tried = 0;
    const setAside = outbox.setAside.bind(outbox);
    outbox.setAside = (partition) => {
      tried += 1;
      return setAside(partition);
    };
    const backoff = new PartitionBackoff();
    const triedIn: number[] = [];
    for (let n = 0; n < 8; n += 1) {
      tried = 0;
      const { round, tracker } = roundOf(outbox, { backoff });
      expect(await round.run()).toBe(n === 0 || n === 2 || n === 6 ? 'heldBack' : 'done');
      if (n === 0) expect(tracker.status.heldBack).toMatchObject([{ who: 'another session' }]);
      triedIn.push(tried);
    }
    expect(triedIn).toEqual([1, 0, 1, 0, 0, 0, 1, 0]);
  });
});
