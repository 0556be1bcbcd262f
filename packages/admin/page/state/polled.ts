import { useEffect, useRef, useState } from 'preact/hooks';
import { problemFrom, type Problem } from '../api/problem.ts';
import { tokenRequired } from '../browser/settings.ts';

export interface Polled<T> {
  /** The newest response. Null until the first one arrives. */
  readonly data: T | null;
  /** The error of the newest request, if it failed. */
  readonly problem: Problem | null;
  readonly refresh: () => void;
}

const POLL_INTERVAL = 2_000;
/**
 * The interval grows to 20 times the response time, so that polling takes about 5% of the server process's time. One slow response
 * says nothing about that cost, so the faster of the last two counts. The limit keeps a list current after a slow spell has ended.
 */
const LOAD_FACTOR = 20;
const MAX_SLOWED_INTERVAL = 10_000;

/** The refresh function of each active poll. */
const wakes = new Set<() => void>();

/** Refreshes all visible data. Call it after a change. */
export function refreshAll(): void {
  for (const wake of wakes) wake();
}

/**
 * Polls while the page is visible. `queryKey` identifies the request: when it changes, the previous result is cleared
 * and responses to earlier requests are ignored.
 */
export function usePolled<T>(
  queryKey: string,
  load: (signal: AbortSignal) => Promise<T>,
  interval = POLL_INTERVAL,
): Polled<T> {
  const [state, setState] = useState<{ queryKey: string; data: T | null; problem: Problem | null }>({
    queryKey,
    data: null,
    problem: null,
  });
  const latestLoad = useRef(load);
  latestLoad.current = load;
  const wake = useRef<() => void>(() => undefined);

  useEffect(() => {
    const ended = new AbortController();
    const { signal } = ended;
    // A response that was in flight during a refresh may be stale, so the loop then polls again without pausing.
    let timesWoken = 0;
    let endPause: () => void = () => undefined;
    const refresh = (): void => {
      timesWoken += 1;
      endPause();
    };
    wake.current = refresh;
    wakes.add(refresh);
    void (async () => {
      let tookBefore = 0;
      while (!signal.aborted) {
        const before = timesWoken;
        const startedAt = performance.now();
        try {
          const data = await latestLoad.current(signal);
          if (isAborted(signal)) return;
          setState({ queryKey, data, problem: null });
        } catch (error) {
          if (isAborted(signal)) return;
          const problem = problemFrom(error);
          if (problem.code === 'ADMIN_TOKEN') tokenRequired.value = true;
          setState((before) => ({
            queryKey,
            data: before.queryKey === queryKey ? before.data : null,
            problem,
          }));
        }
        const took = performance.now() - startedAt;
        const slowed = Math.min(Math.min(took, tookBefore) * LOAD_FACTOR, MAX_SLOWED_INTERVAL);
        tookBefore = took;
        if (timesWoken === before) await pause(Math.max(interval, slowed), signal, (end) => (endPause = end));
      }
    })();
    return () => {
      wakes.delete(refresh);
      ended.abort();
    };
  }, [queryKey, interval]);

  const current = state.queryKey === queryKey ? state : { data: null, problem: null };
  return {
    data: current.data,
    problem: current.problem,
    refresh: () => {
      wake.current();
    },
  };
}

/** A function, because TypeScript keeps the narrowing of `signal.aborted` across an await. */
function isAborted(signal: AbortSignal): boolean {
  return signal.aborted;
}

/** Resolves when the time has passed and the page is visible, or earlier if woken or aborted. */
function pause(
  milliseconds: number,
  signal: AbortSignal,
  wakeable: (wake: () => void) => void,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', seen);
      signal.removeEventListener('abort', end);
      resolve();
    };
    let due = false;
    const seen = (): void => {
      if (due && !document.hidden) end();
    };
    const timer = setTimeout(() => {
      due = true;
      seen();
    }, milliseconds);
    document.addEventListener('visibilitychange', seen);
    signal.addEventListener('abort', end);
    wakeable(end);
  });
}
