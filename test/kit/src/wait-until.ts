import { setTimeout as delay } from 'node:timers/promises';

/**
 * Milliseconds between two checks. One that opens a connection would otherwise keep a core busy, and slow down the work that it
 * waits for. Beyond 100, the pause adds at most a fifth to the wait.
 */
function pauseAfter(checkBegan: number, waitBegan: number): number {
  const now = performance.now();
  return Math.min(4 * (now - checkBegan), Math.max(100, (now - waitBegan) / 5), 1_000);
}

export interface WaitOptions {
  /** A count of finished work. The deadline starts again when it grows, so it detects a stall and not a slow machine. */
  readonly progress?: () => number;
  /** Default 20 s: far more than a quiet machine needs, and enough for one under load. */
  readonly deadlineMs?: number;
  /** The shortest pause between two checks; default 10 ms. */
  readonly everyMs?: number;
}

/**
 * Looks until `look` gives something truthy, and resolves with that. For states of a server that announces them by
 * no event; what our own code does is awaited by its events.
 */
export async function waitUntil<T>(
  what: string,
  look: () => Promise<T> | T,
  { deadlineMs = 20_000, everyMs = 10, progress }: WaitOptions = {},
): Promise<NonNullable<T>> {
  const began = performance.now();
  let giveUpAt = Date.now() + deadlineMs;
  let done = progress?.() ?? 0;
  for (;;) {
    const startedAt = performance.now();
    const seen = await look();
    if (seen) return seen;
    if (progress !== undefined && progress() > done) {
      done = progress();
      giveUpAt = Date.now() + deadlineMs;
    }
    if (Date.now() > giveUpAt) throw new Error(`Waited ${String(deadlineMs)} ms in vain until ${what}.`);
    await delay(Math.max(everyMs, pauseAfter(startedAt, began)));
  }
}

/**
 * Looks for a while whether something stays as it is, and rejects when it doesn't: for what must not happen, of
 * which no event can tell.
 */
export async function watchFor(
  forMs: number,
  what: string,
  look: () => Promise<boolean> | boolean,
): Promise<void> {
  const until = Date.now() + forMs;
  while (Date.now() < until) {
    const startedAt = performance.now();
    if (!(await look())) throw new Error(`It did not stay so for ${String(forMs)} ms: ${what}.`);
    await delay(Math.max(10, pauseAfter(startedAt, startedAt)));
  }
}
