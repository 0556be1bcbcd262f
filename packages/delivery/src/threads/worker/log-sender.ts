import type { Logger } from '@strandline/core';
import { SharedState } from '../shared-state.js';
import { encodeThrown } from '../wire/thrown.js';
import { LEVELS, MAX_PENDING_LINES, type FromThread, type Level, type LogMessage } from '../messages.js';

/**
 * Sends the handlers' log lines to the main thread. It drops disabled levels, and lines that arrive faster than they
 * are read.
 */
export class LogSender {
  readonly #shared: SharedState;
  readonly #post: (message: FromThread) => void;
  /** A bit for each enabled level. */
  wanted = 0;
  #sent = 0;
  #dropped = 0;

  constructor(shared: SharedState, post: (message: FromThread) => void) {
    this.#shared = shared;
    this.#post = post;
  }

  with(fields: Readonly<Record<string, unknown>>): Logger {
    const write =
      (level: Level) =>
      (more: object, message: string): void => {
        if ((this.wanted & (1 << LEVELS.indexOf(level))) !== 0) this.#write(level, fields, more, message);
      };
    return {
      debug: write('debug'),
      info: write('info'),
      warn: write('warn'),
      error: write('error'),
      child: (more) => this.with({ ...fields, ...more }),
      isLevelEnabled: (level) => (this.wanted & (1 << (LEVELS as readonly string[]).indexOf(level))) !== 0,
    };
  }

  #write(level: Level, fields: Readonly<Record<string, unknown>>, more: object, message: string): void {
    if (this.#sent - this.#shared.read(SharedState.LINES) >= MAX_PENDING_LINES) {
      this.#dropped += 1;
      return;
    }
    if (this.#dropped > 0) {
      const leftOut = this.#dropped;
      this.#dropped = 0;
      this.#send(
        lineOf(
          'warn',
          { leftOut },
          'dropped handler log lines that arrived faster than they could be written',
        ),
      );
    }
    // Like pino, it accepts a message without fields.
    const [own, text] = typeof more === 'object' ? [more, message] : [{}, String(more)];
    this.#send(lineOf(level, { ...fields, ...own }, text));
  }

  #send(line: LogMessage): void {
    this.#sent += 1;
    try {
      this.#post(line);
    } catch {
      // A field cannot be cloned.
      this.#post({ ...line, fields: clonable(line.fields) });
    }
  }
}

function lineOf(level: Level, all: Readonly<Record<string, unknown>>, message: string): LogMessage {
  const fields: Record<string, unknown> = {};
  const errors: Record<string, string> = {};
  for (const [name, value] of Object.entries(all)) {
    if (value instanceof Error) errors[name] = encodeThrown(value);
    else fields[name] = value;
  }
  return { type: 'line', level, fields, errors, message };
}

function clonable(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => {
      try {
        return [name, structuredClone(value)];
      } catch {
        return [name, '(cannot be copied from its thread)'];
      }
    }),
  );
}
