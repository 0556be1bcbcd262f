import { describe, expect, it } from 'vitest';
import { SharedWindow } from '../../src/engine/shared-window.js';

interface Member {
  readonly admitted: { unsettled: number; bytes: number };
  wakeUps: number;
  fill(most?: number): number;
  settle(count: number): void;
  readonly share: ReturnType<SharedWindow['join']>;
}

function joins(window: SharedWindow, bytes = 1): Member {
  const admitted = { unsettled: 0, bytes: 0 };
  const member: Member = {
    admitted,
    wakeUps: 0,
    share: window.join(admitted, () => {
      member.wakeUps += 1;
      member.share.isFull(0);
    }),
    fill: (most = Infinity) => {
      let count = 0;
      for (; count < most && !member.share.isFull(0); count += 1) {
        admitted.unsettled += 1;
        admitted.bytes += bytes;
      }
      return count;
    },
    settle: (count) => {
      admitted.unsettled -= count;
      admitted.bytes -= count * bytes;
      member.share.settled();
    },
  };
  return member;
}

describe('the window of a process', () => {
  it('belongs entirely to a single partition', () => {
    const window = new SharedWindow({ events: 100, bytes: 1_000 });
    expect(joins(window).fill()).toBe(100);
    const heavy = new SharedWindow({ events: 100, bytes: 1_000 });
    expect(joins(heavy, 100).fill()).toBe(10);
  });

  it('reserves a share for each partition', () => {
    const window = new SharedWindow({ events: 100, bytes: 1_000_000 });
    const [a, b, c, d, e] = Array.from({ length: 5 }, () => joins(window));
    // Half of the window is reserved: ten events for each partition.
    expect(a?.fill()).toBe(60);
    expect([b, c, d, e].map((one) => one?.fill())).toEqual([10, 10, 10, 10]);
    expect(a?.fill()).toBe(0);
    e?.settle(5);
    expect(e?.fill()).toBe(5);
    a?.settle(20);
    expect(b?.fill()).toBe(20);
  });

  it('is redistributed when a partition leaves', () => {
    const window = new SharedWindow({ events: 100, bytes: 1_000_000 });
    const [a, b] = [joins(window), joins(window)];
    expect([a.fill(), b.fill()]).toEqual([75, 25]);
    a.settle(75);
    a.share.leave();
    expect(b.wakeUps).toBeGreaterThan(0);
    expect(b.fill()).toBe(75);
  });

  it('wakes a waiting partition when capacity is freed', () => {
    const window = new SharedWindow({ events: 100, bytes: 1_000_000 });
    const [a, b, c] = [joins(window), joins(window), joins(window)];
    a.fill();
    b.fill();
    c.fill();
    const wakeUps = (): number[] => [a, b, c].map((one) => one.wakeUps);
    expect(wakeUps()).toEqual([0, 0, 0]);
    a.settle(1);
    expect(wakeUps().reduce((sum, n) => sum + n, 0)).toBeGreaterThan(0);
  });

  it('allows each partition one event when there are more partitions than events', () => {
    const window = new SharedWindow({ events: 2, bytes: 1_000 });
    expect(Array.from({ length: 5 }, () => joins(window)).map((one) => one.fill())).toEqual([1, 1, 1, 1, 1]);
  });
});
