import { describe, expect, test } from 'vitest';
import { Progress, ProgressOfAll } from '../src/health/progress.js';
import { healthOf } from '../src/health/verdict.js';
import type { PartitionStatus, PipelineStatus } from '@strandline/pipeline';
import { looked } from './looked.js';

const STALLED_AFTER = 60_000;

/** For how long it has stood still after the last of these looks, a second apart. */
function standing(...looks: Parameters<typeof looked>[0][]): number {
  const progress = new Progress();
  looks.forEach((parts, index) => {
    progress.look(looked(parts), index * 1_000);
  });
  return progress.standing((looks.length - 1) * 1_000);
}

describe('progress', () => {
  const log = (lagBytes: number | null) => ({ state: 'streaming' as const, lagBytes, reconnects: 0 });
  test.each([
    ['idle', [{}, {}, {}], 0],
    ['events that are not settled', [{ unsettled: 2 }, { unsettled: 2 }, { unsettled: 2 }], 1_000],
    ['log that is not read', [{ source: log(9) }, { source: log(9) }, { source: log(9) }], 1_000],
    ['log of unknown length', [{ source: log(null) }, { source: log(null) }, { source: log(null) }], 0],
    ['something settles', [{ unsettled: 2 }, { unsettled: 2, settled: 1 }, { unsettled: 2, settled: 2 }], 0],
    ['the watermark moves', [{ unsettled: 1 }, { unsettled: 1, watermark: '0/2:0' }], 0],
    [
      'it moved, and stands',
      [{ unsettled: 1 }, { unsettled: 1, settled: 1 }, { unsettled: 1, settled: 1 }],
      0,
    ],
    ['a new ownership', [{ unsettled: 1 }, { unsettled: 1 }, { unsettled: 1, epoch: 2 }], 0],
    [
      'a standby has nothing to do',
      [
        { state: 'standby', unsettled: 1 },
        { state: 'standby', unsettled: 1 },
      ],
      0,
    ],
  ] as const)('%s', (_, looks, expected) => {
    expect(standing(...looks)).toBe(expected);
  });
});

describe('progress of a log in partitions', () => {
  const part = (partition: number, parts: Partial<PartitionStatus>): PartitionStatus => ({
    ...{ partition, state: 'running', paused: null, watermark: null, savedWatermark: null, epoch: 1 },
    ...{ unsettled: 0, settled: 0, strands: 0, source: null, ...parts },
  });
  const log = (lagEvents: number) => ({
    state: 'streaming' as const,
    lagBytes: null,
    lagEvents,
    reconnects: 0,
  });

  test('of one that stands still is not hidden by the others', () => {
    const progress = new ProgressOfAll();
    for (let second = 0; second < 4; second += 1) {
      const partitions = [part(0, { unsettled: 1, settled: second }), part(3, { source: log(9) })];
      progress.look({ ...looked({ unsettled: 1, settled: second }), partitions }, second * 1_000);
    }
    expect(progress.standing(3_000)).toBe(2_000);
    // It is another process's to handle, then.
    progress.look(looked({ unsettled: 1, settled: 9 }), 4_000);
    expect(progress.standing(4_000)).toBe(0);
  });
});

describe('health', () => {
  test('a pipeline that runs or stands by is ready, and every other state is told', () => {
    expect(healthOf(looked(), 0, STALLED_AFTER)).toEqual({
      ...{ pipeline: 'orders', state: 'running', ready: true, advancing: true, reasons: [] },
    });
    expect(healthOf(looked({ state: 'standby', source: null }), 0, STALLED_AFTER).ready).toBe(true);
    for (const state of ['idle', 'starting', 'stopping', 'stopped', 'failed'] as const) {
      const health = healthOf(looked({ state }), 0, STALLED_AFTER);
      expect([health.ready, health.reasons]).toEqual([false, [`the pipeline is ${state}`]]);
    }
  });

  test('a source or a store that is away makes it not ready', () => {
    const source = { state: 'reconnecting', lagBytes: 0, reconnects: 1 } as const;
    expect(healthOf(looked({ source, offsetsAvailable: false }), 0, STALLED_AFTER)).toMatchObject({
      ready: false,
      reasons: ['the source is unreachable; reconnecting', 'the offset cannot be saved'],
    });
  });

  test('a standby is ready while it could take over: the store hears it, and it can be opened', () => {
    const standby = { state: 'standby', source: null } as const;
    const healthOfStandby = (parts: Partial<PipelineStatus>) =>
      healthOf(looked({ ...standby, ...parts }), 0, STALLED_AFTER);
    expect(healthOfStandby({ offsetsReached: false })).toMatchObject({
      ...{ ready: false, reasons: ['the offset store is unreachable'] },
    });
    for (const state of ['standby', 'running'] as const)
      expect(healthOfStandby({ state, owned: false, notOpened: 'PG_CONNECT' })).toMatchObject({
        ...{ ready: false, reasons: ['the pipeline failed to open (PG_CONNECT); retrying'] },
      });
    expect(healthOfStandby({ state: 'running', owned: false })).toMatchObject({
      ...{ ready: false, reasons: ['another process took over the pipeline; reopening'] },
    });
  });

  test('an owner that has nothing to save is not ready either while the store is away', () => {
    expect(healthOf(looked({ offsetsReached: false }), 0, STALLED_AFTER)).toMatchObject({
      ...{ ready: false, reasons: ['the offset store is unreachable'] },
    });
    // Once is enough.
    const status = looked({ offsetsReached: false, offsetsAvailable: false });
    expect(healthOf(status, 0, STALLED_AFTER).reasons).toEqual(['the offset cannot be saved']);
  });

  test('what operators have ordered is a reason, and no health', () => {
    expect(
      healthOf(looked({ unsettled: 5, held: 2, paused: 'operator' }), 90_000, STALLED_AFTER),
    ).toMatchObject({
      advancing: false,
      reasons: [
        'no pending event has settled for 90 s: 2 keys are held by an operator or a replay, an operator has paused the pipeline',
      ],
    });
  });

  test('alive and not advancing while there is work is not healthy, with the reason', () => {
    const status = looked({ unsettled: 5, running: 2, backoff: 1, halted: 3, paused: 'window' });
    expect(healthOf(status, STALLED_AFTER - 1, STALLED_AFTER).advancing).toBe(true);
    expect(healthOf(status, 61_400, STALLED_AFTER)).toMatchObject({
      ready: true,
      advancing: false,
      reasons: [
        'no pending event has settled for 61 s: 2 handlers are running, 1 key is waiting to retry, 3 keys are halted ' +
          'until retried, reading is paused because the window is full',
      ],
    });
  });
});
