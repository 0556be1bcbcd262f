import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Connection } from '../../src/sql/database/connection.js';
import { Pool } from '../../src/sql/database/pool.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function counted() {
  const open = new Set<Connection>();
  const pool = new Pool(() => {
    const connection = {
      exclusively: (work: () => Promise<unknown>) =>
        open.has(connection) ? work() : Promise.reject(new Error('closed')),
      close: () => Promise.resolve(open.delete(connection)),
    } as unknown as Connection;
    open.add(connection);
    return connection;
  });
  const ended: string[] = [];
  const call = (name: string, duration: number) =>
    void pool
      .use(() => new Promise((resolve) => setTimeout(resolve, duration)))
      .then(
        () => ended.push(name),
        () => ended.push(`${name} refused`),
      );
  return { pool, open, ended, call };
}

test('short calls take turns on one connection', async () => {
  const { open, ended, call } = counted();
  for (const [index, name] of ['a', 'b', 'c'].entries()) call(name, 30 - 10 * index);
  await vi.advanceTimersByTimeAsync(1_000);
  expect([ended, open.size]).toEqual([['a', 'b', 'c'], 1]);
});

test('a call passes a blocked one on another connection, which is closed once it is idle', async () => {
  const { open, ended, call } = counted();
  call('blocked', 60_000);
  call('short', 10);
  await vi.advanceTimersByTimeAsync(1_000);
  expect([ended, open.size]).toEqual([['short'], 2]);
  call('long', 20_000);
  await vi.advanceTimersByTimeAsync(20_000);
  expect([ended, open.size]).toEqual([['short', 'long'], 2]);
  await vi.advanceTimersByTimeAsync(10_000);
  expect(open.size).toBe(1);
});

test('a call that waits at the close opens no connection', async () => {
  const { pool, open, ended, call } = counted();
  call('running', 500);
  call('waiting', 10);
  await pool.close();
  await vi.advanceTimersByTimeAsync(1_000);
  expect([ended, open.size]).toEqual([['running', 'waiting refused'], 0]);
});
