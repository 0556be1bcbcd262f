import type { OutboxEvent, Position, Witness } from '@strandline/core';
import type { CommitPrerequisite } from './committer.js';
import type { AnyHandler } from './handlers.js';
import type { Erased, IdCheck, SessionContext } from './session-context.js';
import type { Storyteller } from './storyteller.js';

/** The claimed event history, as a session sees it. `recovery` implements these interfaces. */
export interface Recording {
  /** The record for an offset at the claimed watermark. */
  readonly historyMark: string;
  /** Only with an outbox table. */
  readonly rebuilt: Rebuilt | undefined;
  /** Undefined unless something was erased before the claim. */
  readonly erased: Erased | undefined;
  /** Only with an outbox table. */
  readonly ids?: IdCheck | undefined;
  readonly noteLate?: SessionContext['noteLate'];
  recorderFor(context: SessionContext): Recorder;
}

/** Is told of each event that a session reads, in commit order, and stores it before the offset passes it. */
export interface Recorder extends CommitPrerequisite {
  /** Reading must wait for a commit. */
  readonly isFull: boolean;
  readonly stories?: Storyteller | undefined;
  /** Grows with each write. */
  readonly revision: number;
  /** @param isErased its content must not be stored */
  add(event: OutboxEvent, filtered: boolean, isErased?: boolean): void;
  /** The log has no further event up to this position. */
  passed(position: Position): void;
}

/** The parked and pending events that a rebuild has delivered in place of the live pipeline. */
export interface Rebuilt {
  /** Those that replays and rebuilds have left for the live pipeline, as of the last `load`. */
  readonly witnesses: readonly Witness[];
  /** To be called after a replay has held or released keys. */
  load(): Promise<void>;
  has(event: OutboxEvent): boolean;
  /** Wraps the live handler, so that those events settle without a call. */
  guard(handle: AnyHandler): AnyHandler;
  /** Forgets the events that neither a restart at `confirmed` nor a dead letter can bring again. */
  removeSettled(
    confirmed: Position,
    haveDeadLetters: (keys: readonly string[]) => Promise<boolean>,
  ): Promise<void>;
}
