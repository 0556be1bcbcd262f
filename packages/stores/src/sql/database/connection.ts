import { unlessAborted, withDeadline, within } from '@strandline/core/timing';
import { ConnectionError, errnoOf } from '@strandline/sql';
import type { Dialect, Link, SqlSession } from './dialect.js';
import { blocked, closedError, LettersError } from './errors.js';
import { explain, isUnavailable } from './failures.js';
import { PACKET_TOO_LARGE } from './mysql-statements.js';
import type { Timeouts } from './options.js';
import type { PrimaryTracker } from './primary-tracker.js';

/** Milliseconds that logging out may take. */
const LOGOUT_TIMEOUT = 1_000;

/**
 * A connection of a store or an admin client. It opens on first use and again after a loss, and runs one call
 * at a time. It is dropped when a statement times out or a transaction's outcome is unknown, so that later statements
 * do not queue behind them.
 *
 *     none ──► open ──► lost (broken, silent, read-only, or on a former primary) ──► open …
 *     any ──close()──► closed
 */
export class Connection {
  readonly #dialect: Dialect;
  readonly #timeouts: Timeouts;
  /** The statements that create the tables, for error messages. */
  readonly #ddl: readonly string[];
  readonly #primary: PrimaryTracker;
  readonly #closing = new AbortController();
  #link: Link | null = null;
  #last: Promise<unknown> = Promise.resolve();
  #closed: Promise<void> | undefined;

  constructor(dialect: Dialect, timeouts: Timeouts, ddl: readonly string[], primary: PrimaryTracker) {
    this.#primary = primary;
    this.#dialect = dialect;
    this.#timeouts = timeouts;
    this.#ddl = ddl;
  }

  get name(): string {
    return this.#dialect.name;
  }

  /** Runs `work` after all earlier calls have finished, with sole use of the connection. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(() => {
      this.#closing.signal.throwIfAborted();
      return work();
    });
    this.#last = result.catch(() => undefined);
    return result;
  }

  /** Returns an open link. A reused one may have died while idle, so the caller may retry its first statement. */
  async link(): Promise<{ readonly link: Link; readonly isReused: boolean }> {
    const { signal } = this.#closing;
    if (this.#link !== null) await unlessAborted(this.#primary.checkIfDue(), signal);
    if (this.#link !== null) return { link: this.#link, isReused: true };
    const link = await this.#dialect.link(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      throw this.explain(error, true);
    });
    const drop = (): void => {
      this.drop(link);
    };
    this.#link = link;
    link.onLost(drop);
    await unlessAborted(this.#primary.add(link, drop), signal).catch((error: unknown) => {
      drop();
      throw error;
    });
    return { link, isReused: false };
  }

  /** Adds the statement timeout to a link. A failed statement may drop the link; see `isOpen`. */
  session(link: Link): SqlSession {
    return {
      maxValueBytes: link.maxValueBytes,
      run: async (sql, values = []) => {
        try {
          return await this.#withTimeout(link.run(sql, values), this.#timeouts.statementTimeout);
        } catch (error) {
          if (error instanceof LettersError || this.#needsReconnect(error)) this.drop(link);
          throw error;
        }
      },
    };
  }

  isOpen(link: Link): boolean {
    return this.#link === link;
  }

  drop(link: Link): void {
    if (this.#link === link) this.#link = null;
    this.#primary.remove(link);
    link.destroy();
  }

  /** Whether a failed transaction has left nothing behind and can be run again at once. */
  isConflict(error: unknown): boolean {
    return !(error instanceof LettersError) && this.#dialect.errorKind(error) === 'conflict';
  }

  /** Idempotent. Aborts the call in progress. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    this.#closing.abort(closedError(this.name));
    await this.#last;
    const link = this.#link;
    if (link === null) return;
    this.#link = null;
    await within(LOGOUT_TIMEOUT, link.end());
    this.drop(link);
  }

  #withTimeout<T>(work: Promise<T>, milliseconds: number): Promise<T> {
    return withDeadline(milliseconds, unlessAborted(work, this.#closing.signal), () =>
      blocked(this.name, `no response within ${String(milliseconds)} ms`),
    );
  }

  /** After a conflict, a rollback is enough. A raised `max_allowed_packet` applies only to new sessions. */
  #needsReconnect(error: unknown): boolean {
    if (errnoOf(error) === PACKET_TOO_LARGE) return true;
    const kind = this.#dialect.errorKind(error);
    return kind !== 'conflict' && isUnavailable(kind);
  }

  explain(error: unknown, isConnecting = false): LettersError {
    if (error instanceof LettersError) return error;
    if (error instanceof ConnectionError) {
      const problem = `Cannot use the dead-letter table at ${this.name}. ${error.problem}`;
      return new LettersError(
        error.transient && error.code !== 'SQL_LOGIN' ? 'LETTERS_UNAVAILABLE' : 'LETTERS_CONFIG',
        problem,
        error.remedy,
        { cause: error.cause, transient: error.transient },
      );
    }
    return explain(this.name, this.#dialect.errorKind(error), error, this.#ddl, isConnecting);
  }
}
