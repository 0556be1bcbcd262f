import { setTimeout as sleep } from 'node:timers/promises';
import { createLogUpdate } from 'log-update';
import { printableStyled, terminalOf } from '../../output/escaping.js';
import { writtenToReader, type Output } from '../../output/streams.js';
import type { StatusReport } from '../../inspect/report.js';
import { fitted } from './fit.js';

/** Milliseconds between refreshes. */
const REFRESH_INTERVAL = 1_000;

interface Display {
  /** Resolves with false if the reader has closed the pipe. */
  show(text: string, reports: readonly StatusReport[]): Promise<boolean>;
  /** Leaves the last status on the screen, whole. */
  done(): void;
}

/** Redraws in place on a terminal. Elsewhere, appends a report whenever the status has changed. */
export function createDisplay(output: Output, redraws: boolean): Display {
  return redraws ? terminalDisplay(terminalOf(output)) : appendingDisplay(output);
}

function terminalDisplay(output: Output): Display {
  // An output with `isTTY` is a real terminal stream.
  const redraw = createLogUpdate(output as unknown as NodeJS.WriteStream);
  let last = '';
  return {
    show(text) {
      last = printableStyled(text);
      redraw(fitted(last, output.rows ?? Infinity, output.columns ?? Infinity));
      return Promise.resolve(true);
    },
    done: () => {
      // A frame may lack lines, and has line breaks where the terminal would wrap, also inside a command.
      redraw.clear();
      redraw.done();
      output.write(last);
    },
  };
}

function appendingDisplay(output: Output): Display {
  let last = '';
  return {
    async show(text, reports) {
      const now = JSON.stringify(reports.map(withoutTime));
      if (now === last) return true;
      last = now;
      return writtenToReader(output, text);
    },
    done: () => undefined,
  };
}

/** Fields that change merely because time passes, such as ages and rates. */
const TIME_FIELDS = new Set([
  'at',
  'age',
  'seconds',
  'watermarkAge',
  'nextTryIn',
  'rates',
  'trends',
  'problems',
  'why',
  'resumes',
]);

function withoutTime(report: StatusReport): unknown {
  // Messages contain durations.
  const problemDetails = report.problemDetails.map(({ code, severity, action }) => [code, severity, action]);
  return JSON.parse(
    JSON.stringify({ ...report, problemDetails }, (name, value: unknown) =>
      TIME_FIELDS.has(name) ? undefined : value,
    ),
  );
}

/** Calls `refresh` repeatedly until the signal aborts, and resolves with its last result. */
export async function watch<T>(refresh: () => Promise<T>, stop: AbortSignal): Promise<T> {
  for (;;) {
    const startedAt = performance.now();
    const answer = await refresh();
    const rest = Math.max(0, REFRESH_INTERVAL - (performance.now() - startedAt));
    await sleep(rest, undefined, { signal: stop }).catch(() => undefined);
    if (stop.aborted) return answer;
  }
}
