import { describe, expect, it, vi } from 'vitest';
import { InstanceReporter } from '../../src/status/instance-reporter.js';
import { FakeInstances, gate, recordingLog } from '../helpers/fixtures.js';
import { useManualClock } from '../helpers/manual-clock.js';

const unreachable = new Error('the store is unreachable');

function make() {
  const register = new FakeInstances();
  const logs = recordingLog();
  let state = 'starting';
  const reporter = new InstanceReporter({
    register,
    pipeline: 'shop',
    log: logs.log,
    snapshot: () => ({ state, epoch: null, details: { some: 'details' } }),
  });
  return {
    register,
    logs,
    reporter,
    setState: (next: string) => {
      state = next;
      reporter.changed();
    },
  };
}

describe('the instance reporter', () => {
  useManualClock();

  it('reports at once and then every second, with a lifetime of five seconds, and leaves at the end', async () => {
    const { register, reporter } = make();
    reporter.start();
    await vi.advanceTimersByTimeAsync(3_000);
    expect(register.reports).toHaveLength(4);
    const [first, second] = register.reports;
    expect(first).toMatchObject({ pid: process.pid, state: 'starting', details: { some: 'details' } });
    expect(second?.id).toBe(first?.id);
    expect(second?.startedAt).toBe(first?.startedAt);
    expect(second?.reportedAt).not.toBe(first?.reportedAt);
    expect(new Set(register.ttls)).toEqual(new Set([5_000]));
    await reporter.end('left');
    expect(register.left).toEqual([first?.id]);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(register.reports).toHaveLength(4);
  });

  it('reports a change of state at once', async () => {
    const { register, reporter, setState } = make();
    reporter.start();
    await vi.advanceTimersByTimeAsync(0);
    setState('standby');
    await vi.advanceTimersByTimeAsync(0);
    setState('running');
    await vi.advanceTimersByTimeAsync(0);
    expect(register.states).toEqual(['starting', 'standby', 'running']);
    await reporter.end('left');
  });

  it('sends one report at a time, and then the latest state', async () => {
    const { register, reporter, setState } = make();
    const slow = gate();
    register.answer = () => slow.promise;
    reporter.start();
    setState('standby');
    setState('running');
    await vi.advanceTimersByTimeAsync(5_000);
    expect(register.states).toEqual(['starting']);
    slow.open();
    await vi.advanceTimersByTimeAsync(0);
    expect(register.states).toEqual(['starting', 'running']);
    await reporter.end('left');
  });

  it('continues while the store is unreachable, and warns once', async () => {
    const { register, reporter, logs } = make();
    register.answer = () => Promise.reject(unreachable);
    reporter.start();
    await vi.advanceTimersByTimeAsync(2_000);
    expect(reporter.isFailing).toBe(true);
    register.answer = () => Promise.resolve();
    await vi.advanceTimersByTimeAsync(1_000);
    expect(reporter.isFailing).toBe(false);
    expect(register.reports).toHaveLength(4);
    expect(logs.lines.filter(({ level }) => level !== 'debug')).toMatchObject([
      { level: 'warn', fields: { code: 'SQL_STORE_UNWRITABLE' } },
      { level: 'info' },
    ]);
    await reporter.end('left');
  });

  it('does not deregister from an unreachable store', async () => {
    const { register, reporter } = make();
    register.answer = () => Promise.reject(unreachable);
    reporter.start();
    await reporter.end('left');
    expect(register.left).toEqual([]);
  });

  it('deregisters only after the report in progress, which would register it again', async () => {
    const { register, reporter } = make();
    reporter.start();
    await vi.advanceTimersByTimeAsync(0);
    const slow = gate();
    register.answer = () => slow.promise;
    reporter.changed();
    const ended = reporter.end('left');
    await vi.advanceTimersByTimeAsync(0);
    expect(register.left).toEqual([]);
    slow.open();
    await ended;
    expect(register.left).toHaveLength(1);
  });

  it('ends although the store does not reply', async () => {
    const { register, reporter } = make();
    reporter.start();
    await vi.advanceTimersByTimeAsync(0);
    register.answer = () => new Promise(() => undefined);
    reporter.changed();
    const ended = reporter.end('left');
    await vi.advanceTimersByTimeAsync(1_000);
    await ended;
  });

  it('keeps the report of a failed process for a minute', async () => {
    const { register, reporter, setState } = make();
    reporter.start();
    await vi.advanceTimersByTimeAsync(0);
    setState('failed');
    await reporter.end('failed');
    expect(register.left).toEqual([]);
    expect(register.states.at(-1)).toBe('failed');
    expect(register.ttls.at(-1)).toBe(60_000);
  });
});
