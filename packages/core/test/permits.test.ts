import { describe, expect, it } from 'vitest';
import { Executor } from '../src/scheduler/executor.js';
import { Permits } from '../src/pacing/permits.js';
import { event, executorOptions } from './fixtures.js';

interface Taker {
  readonly executor: Executor;
  readonly running: () => number;
  end(): void;
}

/** An executor that takes whatever it may, as a dispatcher does. */
function waiter(permits: Permits, keys: number, order: string[], name: string): Taker {
  const running: NonNullable<ReturnType<Executor['take']>>[] = [];
  const pump = (): void => {
    for (let strand = executor.take(); strand !== null; strand = executor.take()) {
      running.push(strand);
      order.push(name);
    }
    permits.serve();
  };
  const executor = new Executor(
    executorOptions({ concurrency: 4, shared: { permits, waiter: { wake: pump } } }),
  );
  for (let n = 1; n <= keys; n += 1) executor.admit(event(`${name}${String(n)}`, n));
  pump();
  return {
    executor,
    running: () => running.length,
    end: () => {
      const strand = running.shift();
      if (strand !== undefined) executor.succeed(strand);
      pump();
    },
  };
}

describe('permits that executors share', () => {
  it('are no more than there are, and each executor gets them in turn while others wait', () => {
    const permits = new Permits(4);
    const order: string[] = [];
    const a = waiter(permits, 20, order, 'a');
    const b = waiter(permits, 20, order, 'b');
    const c = waiter(permits, 20, order, 'c');
    expect(order.splice(0)).toEqual(['a', 'a', 'a', 'a']);
    for (let n = 0; n < 12; n += 1) {
      const [busiest] = [a, b, c].sort((x, y) => y.running() - x.running());
      busiest?.end();
      expect(permits.taken).toBe(4);
      expect(a.running() + b.running() + c.running()).toBe(4);
    }
    // Who has as many as it may have at all asks for no more.
    expect(order).toEqual(['b', 'c', 'a', 'b', 'c', 'a', 'b', 'c', 'a', 'b', 'c', 'a']);
  });

  it('go to whoever has work, when nobody else has', () => {
    const permits = new Permits(4);
    const order: string[] = [];
    const a = waiter(permits, 4, order, 'a');
    const b = waiter(permits, 3, order, 'b');
    a.end();
    a.end();
    a.end();
    expect(b.running()).toBe(3);
    a.end();
    expect([a.running(), b.running(), permits.taken]).toEqual([0, 3, 3]);
  });

  it('are given up by a turn that takes too long, as often as there are', () => {
    const permits = new Permits(2);
    const executor = new Executor(
      executorOptions({ concurrency: 2, shared: { permits, waiter: { wake: () => undefined } } }),
    );
    for (let n = 1; n <= 6; n += 1) executor.admit(event(`k${String(n)}`, n));
    const take = (): NonNullable<ReturnType<Executor['take']>> => {
      const strand = executor.take();
      if (strand === null) throw new Error('no permit');
      return strand;
    };
    const [first, second] = [take(), take()];
    expect(executor.take()).toBeNull();
    expect([first, second].map((strand) => executor.markStuck(strand))).toEqual([true, true]);
    permits.serve();
    const third = take();
    expect(executor.markStuck(third)).toBe(false);
    executor.succeed(first);
    expect(executor.markStuck(third)).toBe(true);
    executor.succeed(second);
    executor.succeed(third);
    expect(permits.taken).toBe(0);
  });
});
