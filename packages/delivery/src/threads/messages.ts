import type { ResourceLimits } from 'node:worker_threads';
import type { Mistake } from '@strandline/core';
import type { Mistakes } from '../config/mistakes.js';
import type { InboxQuestion } from './inbox-questions.js';

/** The `workerData` of a thread. */
export interface ThreadData {
  readonly shared: SharedArrayBuffer;
  /** The URLs of the handler modules. Calls refer to them by index. */
  readonly modules: readonly string[];
  readonly isBatched: boolean;
  readonly acrossKeys: boolean;
  readonly hasGroups: boolean;
  /** The pipeline has `onMistake: 'fail'`. */
  readonly failsMistakes: boolean;
  readonly lacksTypes: boolean;
  /** Milliseconds between heartbeats; null without a `hangTimeout`. */
  readonly heartbeatInterval: number | null;
}

/** A message to a thread: encoded calls, or a command. */
export type ToThread =
  | ArrayBuffer
  | { readonly type: 'abort'; readonly id: number; readonly reason: string }
  | { readonly type: 'question'; readonly id: number; readonly question: InboxQuestion }
  | { readonly type: 'close' };

/** A message from a thread: encoded results, an answer, a change of state, or a log line. */
export type FromThread =
  | ArrayBuffer
  | { readonly type: 'ready' }
  | { readonly type: 'mistake'; readonly mistake: Mistake }
  | { readonly type: 'answer'; readonly id: number; readonly answer?: unknown; readonly error?: string }
  /** A module cannot be loaded, or exports no function. */
  | { readonly type: 'not-loaded'; readonly module: number; readonly error: string }
  | LogMessage;

export interface LogMessage {
  readonly type: 'line';
  readonly level: Level;
  readonly fields: Readonly<Record<string, unknown>>;
  /** The fields that are errors, encoded, because a structured clone would lose their class. */
  readonly errors: Readonly<Record<string, string>>;
  readonly message: string;
}

/** In ascending severity. A level's index is its bit in the mask that a thread is sent. */
export const LEVELS = ['debug', 'info', 'warn', 'error'] as const;
export type Level = (typeof LEVELS)[number];

/**
 * The most lines that a thread may have sent and the main thread not read. Further lines are dropped, with a warning.
 */
export const MAX_PENDING_LINES = 1_000;

export interface ThreadSettings {
  readonly modules: readonly string[];
  readonly isBatched: boolean;
  readonly acrossKeys: boolean;
  readonly hasGroups: boolean;
  readonly hangTimeout: number;
  readonly mistakes: Mistakes;
  readonly resourceLimits: ResourceLimits | undefined;
}
