import type {
  DeadLetterStore,
  DiagnosisRequest,
  HistoryStore,
  LogRecovery,
  OutboxReader,
  Source,
} from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { completeHistory, completeSource, completeStore } from '../../src/support/complete-ports.js';
import { SILENT_LOG } from '../../src/telemetry/logger.js';
import { FakeStore, noSource } from '../helpers/fixtures.js';
import { livePipeline } from '../helpers/live-pipeline.js';

const request = { pipeline: 'shop', signal: new AbortController().signal, log: SILENT_LOG, identity: {} };
const saved = { identity: {}, watermark: '1', completed: [] };
const fence = { pipeline: 'shop', epoch: 1 };
const minimal: Source = Object.freeze({ ...noSource });

describe('a minimal adapter', () => {
  it('has no table, no findings and no final release, and is its own sibling', async () => {
    const source = completeSource(minimal);
    expect(await source.outbox(request)).toBeNull();
    expect(await source.diagnose({} as DiagnosisRequest)).toEqual([]);
    expect(await source.needsFinalRelease()).toBe(false);
    expect((await source.sibling(request)).given).toBe(minimal);
    expect(['compareIdentity', 'pruner', 'recovery', 'resources'].filter((name) => name in source)).toEqual(
      [],
    );
  });

  it('is handed back by the pipeline as it was given', () => {
    const pipeline = livePipeline({
      name: 'shop',
      source: minimal,
      offsets: new FakeStore(),
      handle: vi.fn(),
    });
    expect(pipeline.source).toBe(minimal);
  });

  it('reports no problem of its table, and claims no size', async () => {
    const source = completeSource({ ...minimal, outbox: () => Promise.resolve({} as OutboxReader) });
    const outbox = (await source.outbox(request)) ?? expect.fail();
    expect([await outbox.remap([]), await outbox.orderValues(['1'])]).toEqual([[], []]);
    expect(await outbox.hiddenTables()).toBeNull();
    expect(await outbox.hasRowsWithoutId()).toBe(false);
    expect(['sizes', 'avoid'].filter((name) => name in outbox)).toEqual([]);
  });

  it('repairs without a lock, and does not claim to know how logs relate', async () => {
    const source = completeSource({ ...minimal, recovery: () => Promise.resolve({} as LogRecovery) });
    const recovery = (await source.recovery?.(request)) ?? expect.fail();
    const lock = await recovery.lock();
    expect(await lock.isHeld()).toBe(true);
    await Promise.all([lock.release(), recovery.undoRestart()]);
    expect([await recovery.isUnproven(saved), await recovery.findKeptLog(saved)]).toEqual([false, null]);
    expect('relate' in recovery).toBe(false);
  });

  it('marks the dead letters that it cannot remove as handled', async () => {
    const handled = vi.fn().mockResolvedValue('fenced');
    const store = completeStore({ handled, remove: undefined } as unknown as DeadLetterStore);
    expect(await store.remove(fence, [])).toBe('fenced');
    expect(handled).toHaveBeenCalledExactlyOnceWith(fence, []);
    expect(await store.diagnose(['shop'], { inAll: 1, perKey: 1 })).toEqual([]);
    expect(['skipFailed', 'reposition', 'pipelineRows'].filter((name) => name in store)).toEqual([]);
  });

  it('has no accepted rows and nothing to compact, and does not claim to know its holders', async () => {
    const history = completeHistory({} as HistoryStore);
    expect(await history.accepted('shop', ['1'])).toEqual(new Map());
    expect(await history.compact(fence)).toBe(false);
    expect('holders' in history).toBe(false);
  });
});

describe("an adapter's own members", () => {
  it('take precedence, reach private fields, and need not belong to the port', async () => {
    class Counting {
      #calls = 0;

      get calls(): number {
        return this.#calls;
      }

      needsFinalRelease(): Promise<boolean> {
        this.#calls += 1;
        return Promise.resolve(true);
      }

      outbox(): Promise<null> {
        this.#calls += 1;
        return Promise.resolve(null);
      }
    }
    const source = completeSource(Object.freeze(Object.assign(new Counting(), minimal)));
    expect(await source.needsFinalRelease()).toBe(true);
    await source.outbox(request);
    expect(Reflect.get(source, 'calls')).toBe(2);
  });

  it('are called without a proxy if the store lacks none', () => {
    const store = { remove: vi.fn(), diagnose: vi.fn(), first: vi.fn() } as unknown as DeadLetterStore;
    expect(completeStore(store)).toBe(store);
  });
});
