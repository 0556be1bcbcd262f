import { durationText } from '@strandline/core';
import type { KeyCounts, ReplayStatus } from '@strandline/pipeline';
import { terminalOf } from '../../output/escaping.js';
import type { Output } from '../../output/streams.js';
import { amount, printable } from '../../output/text.js';

/** Milliseconds between updates of the line on a terminal, and between lines elsewhere. */
const TERMINAL_INTERVAL = 250;
const LOG_INTERVAL = 5_000;
const DEFAULT_COLUMNS = 80;
const CLEAR_LINE = '\r\u001b[K';

/** Prints a replay's progress until `end` is called: one redrawn line on a terminal, and periodic lines elsewhere. */
export class ProgressLine {
  readonly #status: () => ReplayStatus;
  readonly #stderr: Output;
  readonly #timer: NodeJS.Timeout;

  constructor(status: () => ReplayStatus, stderr: Output) {
    this.#status = status;
    this.#stderr = terminalOf(stderr);
    this.#timer = setInterval(
      () => {
        this.#print();
      },
      this.#isTerminal ? TERMINAL_INTERVAL : LOG_INTERVAL,
    );
    if (this.#isTerminal) this.#print();
  }

  end(): void {
    clearInterval(this.#timer);
    if (this.#isTerminal) this.#stderr.write(CLEAR_LINE);
  }

  get #isTerminal(): boolean {
    return this.#stderr.isTTY === true;
  }

  #print(): void {
    const line = printable(progressText(this.#status()));
    // A line that wraps could not be cleared completely.
    const width = (this.#stderr.columns ?? DEFAULT_COLUMNS) - 1;
    this.#stderr.write(this.#isTerminal ? `${CLEAR_LINE}${line.slice(0, width)}` : `${line}\n`);
  }
}

/** Writes a line, after clearing any progress line. */
export function printOverProgress(text: string, stderr: Output): void {
  terminalOf(stderr).write(`${stderr.isTTY === true ? CLEAR_LINE : ''}${printable(text)}\n`);
}

/** `orders-replay: 1200 of 2800 events, 42 %, 310 events/s, 12 s left` */
export function progressText(status: ReplayStatus): string {
  const { name, events, plannedEvents = 0, keyCounts, heldKeys, progress, rate, remaining } = status;
  const parts = [
    ...(keyCounts === undefined ? [] : [keyCountsText(keyCounts)]),
    events < plannedEvents
      ? `${String(events)} of ${amount(plannedEvents, 'event')}`
      : amount(events, 'event'),
    ...(heldKeys > 0 ? [`waiting for ${amount(heldKeys, 'held key')}`] : []),
    ...(progress === null ? [] : [`${String(Math.floor(progress * 100))} %`]),
    rateText(rate),
    ...(remaining === null ? [] : [`${timeText(remaining)} left`]),
  ];
  return `${name}: ${parts.join(', ')}`;
}

export function keyCountsText({ total, replayed, incomplete }: KeyCounts): string {
  return `${String(replayed)} of ${amount(total, 'key')}${incomplete === 0 ? '' : `, ${String(incomplete)} incomplete`}`;
}

export function rateText(rate: number): string {
  return `${rate < 10 ? rate.toFixed(1) : String(Math.round(rate))} events/s`;
}

/** `850 ms`, `12 s`, `3 min 20 s`, `2 h 5 min` */
export function timeText(milliseconds: number): string {
  if (milliseconds < 1_000) return `${String(Math.round(milliseconds))} ms`;
  return durationText(Math.round(milliseconds / 1_000));
}
