import { hostname } from 'node:os';
import type { HeldKey, Order } from '@strandline/core';
import type { ControlState } from '../state/change-controls.js';
import { PipelineError } from '../support/errors.js';

/** Limits on the number of held keys and on the length of their strings, which keep the controls one small record. */
const MAX_HELD = 10_000;
const MAX_KEY_LENGTH = 1_024;
const MAX_BY_LENGTH = 100;
const MAX_NOTE_LENGTH = 500;
const MAX_TOTAL_LENGTH = 4 * 1024 * 1024;

/** The author of an operator command, and the reason for it. */
export interface CommandOptions {
  /** At most 100 characters. Default: this process's id and host name. */
  readonly by?: string;
  /** At most 500 characters. */
  readonly note?: string;
}

/** Throws `PIPELINE_CONTROL`. */
export function commandOf({ by, note = '' }: CommandOptions): Order {
  const author = by ?? `process ${String(process.pid)} on ${hostname()}`.slice(0, MAX_BY_LENGTH);
  checkLength('by', author, MAX_BY_LENGTH);
  checkLength('note', note, MAX_NOTE_LENGTH);
  return { by: author, at: new Date().toISOString(), note };
}

/** Throws `PIPELINE_CONTROL` if the key cannot be held. */
export function checkKey(key: string): void {
  checkLength('key', key, MAX_KEY_LENGTH);
}

/** Adds a hold. Throws `PIPELINE_CONTROL` if that would exceed the limits. */
export function withHeld({ paused, held }: ControlState, key: HeldKey): ControlState {
  const next = [...held, key];
  const length = next.reduce(
    (sum, { key: name, by, note }) => sum + name.length + by.length + note.length,
    0,
  );
  if (next.length <= MAX_HELD && length <= MAX_TOTAL_LENGTH) return { paused, held: next };
  throw new PipelineError(
    'PIPELINE_CONTROL',
    `Cannot hold ${String(held.length)} keys: the limit is ${String(MAX_HELD)} ` +
      `keys, with ${String(MAX_TOTAL_LENGTH)} characters in total.`,
    'Release some keys, or pause the pipeline instead.',
    { key: key.key },
  );
}

export function withoutHeld({ paused, held }: ControlState, key: string): ControlState {
  return { paused, held: held.filter((one) => one.key !== key) };
}

function checkLength(field: string, text: unknown, maxLength: number): void {
  if (typeof text === 'string' && text.length <= maxLength) return;
  const found = typeof text === 'string' ? `got ${String(text.length)} characters` : `got ${typeof text}`;
  throw new PipelineError(
    'PIPELINE_CONTROL',
    `\`${field}\` must be a string of at most ${String(maxLength)} characters (${found}).`,
    'Pass a string within that limit.',
  );
}
