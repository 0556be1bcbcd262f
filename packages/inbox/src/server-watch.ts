import type { HandlerContext } from '@strandline/core';
import { serverChangedError } from './errors.js';

/** Sessions that are remembered. Nothing announces the end of one, and a process has one for each partition. */
const SESSIONS = 10_000;
const CHANGED = Symbol('changed');

/** By pool, because a key's events can go to several inboxes. */
const watches = new WeakMap<object, ServerWatch>();

/**
 * Binds each session of a pipeline to the server of its first transaction. A failover can lose committed effects, and a pool
 * can reach the new server before the pipeline notices. A key's next event would then be applied ahead of the lost one.
 */
export class ServerWatch {
  readonly #servers = new Map<string, string | typeof CHANGED>();

  static of(pool: object): ServerWatch {
    const watch = watches.get(pool) ?? new ServerWatch();
    watches.set(pool, watch);
    return watch;
  }

  /**
   * @param server of the call's open transaction; null if it has none yet, or the server does not say
   * @throws InboxError `INBOX_SERVER_CHANGED`, and from then on for every call of the session
   */
  check(ctx: HandlerContext, server: string | null): void {
    const { sessionId } = ctx;
    if (sessionId === undefined) return;
    const first = this.#servers.get(sessionId);
    if (first === CHANGED) throw serverChangedError();
    if (server === null || server === first) return;
    if (first === undefined) {
      this.#bind(sessionId, server);
      return;
    }
    this.#servers.set(sessionId, CHANGED);
    ctx.log.warn(
      { before: first, now: server },
      'The database of the inbox has failed over or restarted. Recent effects may have been lost, unless the inbox shares ' +
        'the deadLetters database: only then does the pipeline deliver their events again.',
    );
    throw serverChangedError();
  }

  #bind(sessionId: string, server: string): void {
    const [oldest] = this.#servers.keys();
    if (oldest !== undefined && this.#servers.size >= SESSIONS) this.#servers.delete(oldest);
    this.#servers.set(sessionId, server);
  }
}
