import { unlessAborted, withDeadline } from '@strandline/core/timing';
import { ConnectionError, errnoOf, keepsSession, type Pool } from '@strandline/sql';
import type { Dialect, Link, SqlSession } from './dialect.js';
import { blocked, LettersError } from './errors.js';
import { explain } from './failures.js';
import type { Links } from './links.js';
import { PACKET_TOO_LARGE } from './mysql-statements.js';

const used = new WeakSet<Link>();

/**
 * The connection of one call. It is taken from a pool on first use, and again after a loss. It is dropped when the server does not
 * answer a statement, so that later statements do not queue behind it. An error of the statement alone does not cost it: all pipelines
 * of the process share it, and a server at its connection limit would grant no other.
 */
export class Connection {
  readonly #links: Links;
  readonly #dialect: Dialect;
  readonly #pool: Pool<Link>;
  #link: Link | null = null;

  constructor(links: Links, pool: Pool<Link>) {
    this.#links = links;
    this.#dialect = links.dialect;
    this.#pool = pool;
  }

  get name(): string {
    return this.#dialect.name;
  }

  /** Returns an open link. A reused one may have died while idle, so the caller may retry its first statement. */
  async link(): Promise<{ readonly link: Link; readonly isReused: boolean }> {
    if (this.#link !== null && !this.isOpen(this.#link)) {
      // Whatever has ended this one may have ended the idle ones too.
      void this.#pool.closeIdle();
      this.release();
    }
    this.#link ??= await this.#links.take(this.#pool).catch((error: unknown) => {
      throw this.explain(error, true);
    });
    const isReused = used.has(this.#link);
    used.add(this.#link);
    return { link: this.#link, isReused };
  }

  release(): void {
    if (this.#link !== null) void this.#pool.release(this.#link);
    this.#link = null;
  }

  /** Adds the statement timeout to a link. A failed statement may drop the link; see `isOpen`. */
  session(link: Link): SqlSession {
    return {
      maxValueBytes: link.maxValueBytes,
      run: async (sql, values = []) => {
        try {
          return await this.#withTimeout(link.run(sql, values), this.#links.statementTimeout);
        } catch (error) {
          if (error instanceof LettersError || this.#needsReconnect(error)) this.drop(link);
          throw error;
        }
      },
    };
  }

  isOpen(link: Link): boolean {
    return !link.session.socket.destroyed;
  }

  drop(link: Link): void {
    link.session.fail(new Error('the connection was lost'));
  }

  /** Whether a failed transaction has left nothing behind and can be run again at once. */
  isConflict(error: unknown): boolean {
    return !(error instanceof LettersError) && this.#dialect.errorKind(error) === 'conflict';
  }

  #withTimeout<T>(work: Promise<T>, milliseconds: number): Promise<T> {
    const { fixed, closing } = this.#links;
    return withDeadline(milliseconds, this.#pool === fixed ? work : unlessAborted(work, closing), () =>
      blocked(this.name, `no response within ${String(milliseconds)} ms`),
    );
  }

  /** A raised `max_allowed_packet` applies only to new sessions. */
  #needsReconnect(error: unknown): boolean {
    return errnoOf(error) === PACKET_TOO_LARGE || !keepsSession(this.#dialect.errorKind(error));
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
    return explain(this.name, this.#dialect.errorKind(error), error, this.#links, isConnecting);
  }
}
