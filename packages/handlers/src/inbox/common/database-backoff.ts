import {
  inboxWait,
  warning,
  withoutBoundValues,
  type DeferError,
  type HandlerContext,
} from '@strandline/core';
import { isContention, isRefusedLogin, mayPass, messageOf, type SqlErrorKind } from '@strandline/sql';
import { errorKind } from './driver-errors.js';

/** Milliseconds. The delay grows slowly, because each refusal replaces only one of the pool's connections. */
const STEP = 5;
const LONGEST_DELAY = 500;

/**
 * Defers events while the database is read-only or away, as in a switchover. The event is not at fault, so it spends no
 * attempt.
 */
export class DatabaseBackoff {
  #refusals = 0;
  #until = 0;
  #hasCommitted = false;
  /** As it was last logged. */
  #state = '';

  /** @throws DeferError during a delay, so that many waiting keys do not each open a connection */
  check(): void {
    if (this.#refusals === 0) return;
    const remaining = this.#until - performance.now();
    if (remaining > 0) throw inboxWait(Math.ceil(remaining));
  }

  /**
   * Whether to wait out an error from before the effect. One that concerns the event's own records is left to the retry policy.
   * So is every error of a database that has never worked, whose address may be wrong, and of a call that no pipeline has made.
   */
  waitsOut(error: unknown, ctx: HandlerContext): boolean {
    const kind = errorKind(error);
    // The application's pool may get new credentials, so a refused login is not final here.
    const isOfDatabase = kind === 'login' || (mayPass(kind) && !isContention(kind) && kind !== 'canceled');
    return isOfDatabase && this.#hasCommitted && ctx.sessionId !== undefined;
  }

  /** Returns the error to throw. */
  refused(cause: unknown, ctx: HandlerContext): DeferError {
    const state = stateOf(errorKind(cause));
    if (this.#refusals === 0 || state !== this.#state)
      ctx.log.warn(
        {
          reason: withoutBoundValues(messageOf(cause)),
          ...(isRefusedLogin(errorKind(cause)) &&
            warning('INBOX_CONFIG', "If the password has changed, give the inbox's pool the new one.")),
        },
        `The database of the inbox ${state}. Events wait until its pool reaches a writable server.`,
      );
    this.#state = state;
    this.#refusals += 1;
    const delay = Math.min(LONGEST_DELAY, STEP * this.#refusals);
    this.#until = performance.now() + delay;
    return inboxWait(delay, cause);
  }

  committed(): void {
    this.#refusals = 0;
    this.#hasCommitted = true;
  }
}

function stateOf(kind: SqlErrorKind): string {
  if (kind === 'read-only') return 'is read-only';
  return isRefusedLogin(kind) ? 'refuses the login' : 'is unavailable';
}
