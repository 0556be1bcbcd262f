import { Random, testSeed } from '@strandline/test-kit';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LineQueue, MAX_WAITING, type LineSink } from '../../src/telemetry/line-queue.js';

/** Takes `room` more bytes, and then fails with `code`. */
class Device implements LineSink {
  room = 0;
  code = 'EAGAIN';
  /** The bytes that the reader takes during each sleep. */
  pace = 0;
  sleeps = 0;
  readonly #taken: Buffer[] = [];

  write(bytes: Buffer): number {
    if (this.room === 0) throw Object.assign(new Error(this.code), { code: this.code });
    const part = bytes.subarray(0, Math.min(this.room, bytes.length));
    this.#taken.push(part);
    this.room -= part.length;
    return part.length;
  }

  sleep(): void {
    this.sleeps += 1;
    this.room += this.pace;
  }

  notice(dropped: number): string {
    return `dropped ${String(dropped)}\n`;
  }

  get text(): string {
    return Buffer.concat(this.#taken).toString();
  }
}

const lineOf = (n: number): string => `${String(n)} ${'é'.repeat(10_000)}\n`;
const LINES_AT_LIMIT = Math.floor(MAX_WAITING / 10_000);

/** Expects whole lines in their order, and in place of each gap a notice of its size. Returns how many were dropped. */
function expectAccounted(text: string, count: number): number {
  let [next, dropped] = [0, 0];
  for (const line of text.split(/(?<=\n)/)) {
    const gap = Number(/^dropped (\d+)\n$/.exec(line)?.[1] ?? 0);
    if (gap === 0) expect(line).toBe(lineOf(next));
    next += Math.max(gap, 1);
    dropped += gap;
  }
  expect(next).toBe(count);
  expect(text.endsWith(lineOf(count - 1))).toBe(true);
  return dropped;
}

let device: Device;
let queue: LineQueue;

function writeLines(count: number): void {
  for (let n = 0; n < count; n += 1) queue.write(lineOf(n));
}

beforeEach(() => {
  vi.useFakeTimers();
  device = new Device();
  queue = new LineQueue(device);
});
afterEach(() => {
  vi.useRealTimers();
});

test('a line is written before write returns', () => {
  device.room = Infinity;
  queue.write('one\n');
  expect([device.text, vi.getTimerCount()]).toEqual(['one\n', 0]);
});

test.each(['EAGAIN', 'ENOSPC', 'EPIPE'])('after %s, waiting lines follow without another write', (code) => {
  Object.assign(device, { code, room: 5 });
  writeLines(10);
  vi.advanceTimersByTime(1_000);
  device.room = Infinity;
  vi.runAllTimers();
  expect([expectAccounted(device.text, 10), device.sleeps]).toEqual([0, 0]);
});

test('no more than the limit waits', () => {
  const count = 3 * LINES_AT_LIMIT;
  writeLines(count);
  expect(count - queue.dropped).toBeLessThanOrEqual(LINES_AT_LIMIT);
  device.room = Infinity;
  vi.runAllTimers();
  expect(expectAccounted(device.text, count)).toBe(queue.dropped);
});

test('every line is written whole or counted, wherever the destination cuts', () => {
  const random = new Random(testSeed);
  const count = 5 * LINES_AT_LIMIT;
  for (let n = 0; n < count; n += 1) {
    if (random.chance(0.1)) device.room += random.pick([1, 7, 4_096, 20_003, 65_536]);
    queue.write(lineOf(n));
  }
  device.room = Infinity;
  vi.runAllTimers();
  expect(queue.dropped).toBeGreaterThan(0);
  expect(expectAccounted(device.text, count)).toBe(queue.dropped);
});

test('an exit waits for a reader that is behind', () => {
  writeLines(100);
  device.pace = 65_536;
  queue.drain();
  expect(expectAccounted(device.text, 100)).toBe(0);
});

test('an exit gives a slow reader the last lines instead of the next ones', () => {
  writeLines(100);
  device.pace = 1_024;
  queue.drain();
  expect(expectAccounted(device.text, 100)).toBeGreaterThan(0);
});

test('an exit gives up on a reader that has stopped, and does not wait for a full disk', () => {
  writeLines(1);
  device.code = 'ENOSPC';
  queue.drain();
  expect(device.sleeps).toBe(0);
  device.code = 'EAGAIN';
  queue.drain();
  expect(device.sleeps).toBeGreaterThan(0);
});
