import { describe, expect, it } from 'vitest';
import { PermanentError } from '../src/errors/errors.js';
import { Executor, type ExecutorOptions } from '../src/scheduler/executor.js';
import type { Strand } from '../src/scheduler/strands/strand.js';
import { event, executorOptions, position } from './fixtures.js';

/** An executor that has admitted one event per letter. */
function admitted(keys: string, overrides: Partial<ExecutorOptions> = {}): Executor {
  const executor = new Executor(executorOptions(overrides));
  Array.from(keys).forEach((key, n) => {
    executor.admit(event(key, n));
  });
  return executor;
}

function strandOf(executor: Executor, key: string): Strand {
  const strand = executor.strands.get(key);
  if (strand === undefined) throw new Error(`the key ${key} has no strand`);
  return strand;
}

function take(executor: Executor): Strand {
  const strand = executor.take();
  if (strand === null) throw new Error('the executor had nothing to take');
  return strand;
}

/** Runs all that may run, with success; tells the ids. */
function runAll(executor: Executor): string[] {
  const ids: string[] = [];
  for (let strand = executor.take(); strand !== null; strand = executor.take()) {
    ids.push(...strand.inFlightEvents().map(({ id }) => id));
    executor.succeed(strand);
  }
  return ids;
}

describe('a held key', () => {
  it('takes no turn, and other keys go on', () => {
    const executor = admitted('abab');
    executor.holds.add(['a']);
    expect(runAll(executor)).toEqual(['1', '3']);
    expect(executor.counts()).toMatchObject({ held: 1, unsettled: 2, strands: 1 });
    expect(executor.progress.watermark).toBe('start');
    executor.holds.release(['a']);
    expect(runAll(executor)).toEqual(['0', '2']);
    expect(executor.progress.watermark).toBe(position(3));
  });

  it('may have no events yet: what comes of it waits in order', () => {
    const executor = new Executor(executorOptions());
    executor.holds.add(['a', 'b']);
    expect([executor.holds.size, executor.counts().held]).toEqual([2, 0]);
    for (let n = 0; n < 3; n += 1) executor.admit(event('a', n));
    expect([executor.take(), executor.strands.ready, executor.counts().held]).toEqual([null, 0, 1]);
    executor.holds.release(['a']);
    expect(runAll(executor)).toEqual(['0', '1', '2']);
  });

  it('lets the turn end that runs, and stands then', () => {
    const executor = admitted('aa');
    const strand = take(executor);
    executor.holds.add(['a']);
    expect(strand.state).toBe('running');
    executor.succeed(strand);
    expect([strand.state, strand.length, executor.take()]).toEqual(['held', 1, null]);
  });

  it('keeps the attempts of a head that has failed, and tries it at once when it is released', () => {
    const executor = admitted('aa');
    executor.fail(take(executor), 'no', 0);
    executor.holds.add(['a']);
    expect(executor.strands.wake(1e9)).toBeNull();
    expect(strandOf(executor, 'a')).toMatchObject({ state: 'held', attempt: 1, dueAt: NaN });
    executor.holds.release(['a']);
    const again = take(executor);
    expect([again.attempt, again.head.event.id]).toEqual([2, '0']);
    executor.holds.add(['a']);
    expect(executor.fail(again, 'no', 1)).toEqual({ outcome: 'held' });
    expect(again).toMatchObject({ state: 'held', attempt: 2, lastError: 'no' });
  });

  it('stays held when its head was skipped, when it is live again, and when a batch is narrowed', () => {
    const executor = admitted('aaa', { batch: 2 });
    executor.holds.add(['a']);
    const strand = strandOf(executor, 'a');
    expect(executor.failures.giveUp(strand)).toBe(true);
    executor.failures.skip(strand);
    expect([strand.state, strand.length]).toEqual(['held', 2]);
    executor.holds.release(['a']);
    executor.fail(take(executor), new PermanentError('no'), 0);
    executor.holds.add(['a']);
    expect(executor.failures.narrow(strand)).toBe(true);
    expect(strand.state).toBe('held');

    executor.parked.divert('b');
    executor.admit(event('b', 3));
    executor.holds.add(['b']);
    executor.parked.unpark('b');
    expect([strandOf(executor, 'b').state, executor.take()]).toEqual(['held', null]);
  });

  it('is held once, however often it is asked for, and goes on when it is released once', () => {
    const executor = admitted('a');
    executor.holds.add(['a', 'a']);
    executor.holds.add(['a']);
    executor.holds.release(['b']);
    expect(executor.counts().held).toBe(1);
    executor.holds.release(['a']);
    executor.holds.release(['a']);
    expect(runAll(executor)).toEqual(['0']);
  });
});

describe('a paused executor', () => {
  it('starts no turn, lets those end that run, and goes on', () => {
    const executor = admitted('aab', { concurrency: 1 });
    const strand = take(executor);
    executor.holds.paused = true;
    executor.succeed(strand);
    expect([executor.holds.paused, executor.take()]).toEqual([true, null]);
    executor.admit(event('c', 3));
    executor.holds.paused = false;
    expect([executor.holds.paused, runAll(executor)]).toEqual([false, ['2', '1', '3']]);
  });
});

describe('an operator', () => {
  it('has a head in backoff tried at once, as its next attempt', () => {
    const executor = admitted('ab');
    executor.fail(take(executor), 'no', 0);
    const strand = strandOf(executor, 'a');
    expect([executor.failures.tryNow(strand), executor.failures.tryNow(strandOf(executor, 'b'))]).toEqual([
      true,
      false,
    ]);
    expect(executor.strands.ready).toBe(1);
    take(executor);
    expect([take(executor).attempt, executor.counts().backoff]).toEqual([2, 0]);
  });

  it('has a halted head tried afresh, with all its attempts', () => {
    const executor = admitted('a');
    const strand = take(executor);
    executor.fail(strand, new PermanentError('no'), 0);
    expect(executor.failures.tryAfresh(strand)).toBe(false);
    executor.failures.halt(strand);
    expect(executor.failures.tryAfresh(strand)).toBe(true);
    expect([take(executor).attempt, strand.firstFailedAt]).toEqual([1, NaN]);
    expect(executor.counts()).toMatchObject({ halted: 0, running: 1 });
  });

  it('gives up what waits, and nothing that runs or is being stored', () => {
    const executor = admitted('aab');
    const strand = take(executor);
    expect(executor.failures.giveUp(strand)).toBe(false);
    executor.fail(strand, 'no', 0);
    expect(executor.failures.giveUp(strand)).toBe(true);
    expect(executor.failures.giveUp(strand)).toBe(false);
    expect(executor.counts()).toMatchObject({ exhausted: 1, backoff: 0 });
    executor.strands.requeue(strand);
    expect(executor.counts()).toMatchObject({ exhausted: 0 });
    expect(runAll(executor)).toEqual(['2', '0', '1']);
  });

  it('gives up the head of a failed batch, and not what was in flight with it', () => {
    const executor = admitted('aaa', { batch: 3 });
    executor.fail(take(executor), 'no', 0);
    const strand = strandOf(executor, 'a');
    executor.failures.giveUp(strand);
    executor.failures.skip(strand);
    expect([strand.length, executor.progress.watermark, runAll(executor)]).toEqual([
      2,
      position(0),
      ['1', '2'],
    ]);
  });

  it('takes back what could not be stored: what follows is behind its head again', () => {
    const executor = admitted('aa');
    const strand = strandOf(executor, 'a');
    executor.failures.giveUp(strand);
    executor.parked.divertFollowers(strand);
    executor.admit(event('a', 2));
    executor.parked.restoreFollowers(strand);
    executor.strands.requeue(strand);
    expect([executor.parked.has('a'), runAll(executor)]).toEqual([false, ['0', '1', '2']]);
  });
});
