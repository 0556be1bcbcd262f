import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { OwnershipGuard } from '../../src/engine/ownership-guard.js';
import { recordingLog, eventLoopTurn } from '../helpers/fixtures.js';

/** A guard whose ownership queries stay open until the test answers them. */
class Setup {
  readonly logs = recordingLog();
  readonly queries: (() => void)[] = [];
  confirmations = 0;
  readonly guard: OwnershipGuard;

  constructor(canConfirm = true) {
    this.guard = new OwnershipGuard({
      log: this.logs.log,
      prove: canConfirm ? () => new Promise((resolve) => this.queries.push(resolve)) : null,
      confirmed: () => {
        this.confirmations += 1;
      },
    });
  }

  async answer(): Promise<void> {
    this.queries.shift()?.();
    await eventLoopTurn();
  }
}

/** Simulates a frozen process: both clocks advance, and no timer fires. */
function freeze(milliseconds: number): void {
  const now = performance.now() + milliseconds;
  vi.setSystemTime(Date.now() + milliseconds);
  vi.spyOn(performance, 'now').mockImplementation(() => now);
}

describe('ownership', () => {
  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance', 'Date'] });
  });
  afterEach(() => {
    vi.restoreAllMocks();
    vi.useRealTimers();
  });

  it('stays confirmed while the process runs, however long it is idle', () => {
    const { guard, queries } = new Setup();
    vi.advanceTimersByTime(3_600_000);
    expect(guard.unconfirmed).toBe(false);
    expect(queries).toEqual([]);
    guard.close();
  });

  it('is unconfirmed while the source is disconnected', () => {
    const setup = new Setup();
    setup.guard.setDisconnected(true);
    expect(setup.guard.unconfirmed).toBe(true);
    setup.guard.setDisconnected(false);
    expect([setup.guard.unconfirmed, setup.confirmations]).toEqual([false, 1]);
  });

  it('is unconfirmed after a freeze, until the server confirms it', async () => {
    const setup = new Setup();
    freeze(1_500);
    expect(setup.guard.unconfirmed).toBe(true);
    const waited = setup.guard.untilConfirmed(new AbortController().signal);
    expect(setup.queries).toHaveLength(1);
    expect(setup.logs.lines.filter(({ level }) => level === 'warn')).toHaveLength(1);
    await setup.answer();
    await waited;
    expect([setup.guard.unconfirmed, setup.confirmations]).toEqual([false, 1]);
  });

  it('is unconfirmed after a jump of the wall clock, because the monotonic clock may stop during a suspend', async () => {
    const setup = new Setup();
    vi.setSystemTime(Date.now() + 60_000);
    expect(setup.guard.unconfirmed).toBe(true);
    await setup.answer();
    expect(setup.guard.unconfirmed).toBe(false);
  });

  it('is checked before the next call, with the time that the call has read', () => {
    const setup = new Setup();
    expect(setup.guard.unconfirmedAt(Date.now())).toBe(false);
    freeze(1_500);
    expect(setup.guard.unconfirmedAt(Date.now())).toBe(true);
  });

  it.each([1_500, 3_600_000])(
    'is checked before the next call if the wall clock was set back by %i ms during a freeze',
    (back) => {
      const { guard } = new Setup();
      freeze(1_500);
      vi.setSystemTime(Date.now() - back);
      expect(guard.unconfirmedAt(Date.now())).toBe(true);
    },
  );

  it('stays confirmed over many short calls that add up to a long time', () => {
    const setup = new Setup();
    for (let i = 0; i < 100; i += 1) {
      vi.advanceTimersByTime(900);
      expect(setup.guard.unconfirmedAt(Date.now())).toBe(false);
    }
    expect(setup.queries).toEqual([]);
  });

  it('is not confirmed by the reply to a query from before the last freeze', async () => {
    const setup = new Setup();
    freeze(1_500);
    expect(setup.guard.unconfirmed).toBe(true);
    freeze(1_500);
    await setup.answer();
    expect(setup.guard.unconfirmed).toBe(true);
    await setup.answer();
    expect([setup.guard.unconfirmed, setup.confirmations]).toEqual([false, 1]);
  });

  it('is not confirmed by a reply while the source is disconnected', async () => {
    const setup = new Setup();
    freeze(1_500);
    expect(setup.guard.unconfirmed).toBe(true);
    setup.guard.setDisconnected(true);
    await setup.answer();
    expect([setup.guard.unconfirmed, setup.confirmations]).toEqual([true, 0]);
    setup.guard.setDisconnected(false);
    expect([setup.guard.unconfirmed, setup.confirmations]).toEqual([false, 1]);
  });

  it('stays confirmed if the source cannot be queried', () => {
    const { guard } = new Setup(false);
    freeze(60_000);
    expect(guard.unconfirmed).toBe(false);
  });
});
