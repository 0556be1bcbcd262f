import { recognizeAcrossCopies } from './across-copies.js';
import type { Position } from '../position.js';
import { keepGapWays } from '../remedy/gap-remedy.js';
import { remedyOf, type RemedyCommand, type RemedyLike } from '../remedy/remedy.js';

/** An error's context. It never contains a payload or a credential. */
export interface ErrorDetails {
  readonly cause?: unknown;
  readonly position?: Position | undefined;
  readonly key?: string | undefined;
  /** Whether the same call may succeed later. Default false. */
  readonly transient?: boolean | undefined;
  /** Whether a statement has waited in vain on a server that accepted the login, as for a lock. Default false. */
  readonly blocked?: boolean | undefined;
  /** The code with which a start stops for the same cause, if it is not this error's. */
  readonly causeCode?: string | undefined;
}

/**
 * The base class of Strandline's errors. The message gives the cause and then the remedy. `code` is stable,
 * and docs/reference/errors.md lists every value with the doc comment above it.
 */
export class StrandlineError<Code extends string = string> extends Error {
  static {
    recognizeAcrossCopies(this, 'StrandlineError');
  }

  override readonly name: string = 'StrandlineError';
  readonly code: Code;
  /** What the operator should do. */
  readonly remedy: string;
  /** Present if the remedy names commands. */
  declare readonly commands?: readonly RemedyCommand[];
  /** Present if a start stops with another code for the same cause, as it does for a lost slot. */
  declare readonly causeCode?: string;
  readonly position: Position | undefined;
  readonly key: string | undefined;
  /**
   * Whether the same call may succeed later. A pipeline reports such errors at start-up, and retries them
   * afterwards.
   */
  readonly transient: boolean;
  /** Present if a statement has waited in vain, as for a backup's lock. Even a start retries such an error. */
  declare readonly blocked?: true;

  constructor(code: Code, problem: string, steps: RemedyLike, details: ErrorDetails = {}) {
    const { remedy, commands } = remedyOf(steps);
    super(`${problem} ${remedy}`, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.remedy = remedy;
    this.position = details.position;
    this.key = details.key;
    this.transient = details.transient ?? false;
    if (details.blocked === true) this.blocked = true;
    if (commands !== undefined) this.commands = commands;
    keepGapWays(this, steps);
    if (details.causeCode !== undefined && details.causeCode !== code) this.causeCode = details.causeCode;
  }
}

/**
 * Another process now owns the pipeline or partition. Running handlers must end, and this process becomes a standby. If it
 * recurs, check the network and look for a blocked event loop.
 */
export class OwnershipLostError extends StrandlineError<'OWNERSHIP_LOST'> {
  static {
    recognizeAcrossCopies(this, 'OwnershipLostError');
  }

  override readonly name = 'OwnershipLostError';
  constructor(problem: string, details: ErrorDetails = {}) {
    super(
      'OWNERSHIP_LOST',
      problem,
      'This process stops delivering events and becomes a standby. The change of owner loses no event.',
      details,
    );
  }
}

/** Thrown by a handler when retrying cannot help. `onFailure` applies immediately. */
export class PermanentError extends Error {
  static {
    recognizeAcrossCopies(this, 'PermanentError');
  }

  override readonly name = 'PermanentError';
}

/**
 * Whether the error is a refusal: a permanent error whose cause may lie in the destination or the configuration instead of
 * the event, such as a webhook's 401. It is marked by a plain field, which a copy from a thread keeps. Never throws.
 */
export function isRefusal(error: unknown): boolean {
  try {
    return error instanceof PermanentError && 'isRefusal' in error && error.isRefusal === true;
  } catch {
    return false;
  }
}

/**
 * Whether a relay knows that the error is no fault of the event, because its broker is unreachable, full or without a leader.
 * It is marked by a plain field, which a copy from a thread keeps. Never throws.
 */
export function isKnownOutage(error: unknown): boolean {
  try {
    return error instanceof Error && 'isKnownOutage' in error && error.isKnownOutage === true;
  } catch {
    return false;
  }
}

/** An internal check failed, so the process must not go on. The saved offset is intact. Restart, and report the bug. */
export class InvariantError extends StrandlineError<'INVARIANT'> {
  override readonly name = 'InvariantError';
  constructor(problem: string) {
    super(
      'INVARIANT',
      problem,
      'This is a bug in Strandline: restart the process and report the bug. The saved offset is intact.',
    );
  }
}

/**
 * Throws unless an invariant holds. Kept in production: losing an event is worse than a crash. A message with
 * parts is given as a function, so that the path of every event does not pay for a text that nobody reads.
 */
export function invariant(holds: boolean, problem: string | (() => string)): asserts holds {
  if (!holds) throw new InvariantError(typeof problem === 'string' ? problem : problem());
}
