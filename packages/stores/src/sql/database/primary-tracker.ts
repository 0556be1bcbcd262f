import { unlessAborted, withDeadline, within } from '@strandline/core/timing';
import {
  ADDRESS_CHECK_INTERVAL,
  findNewPrimary,
  isBalanced,
  ReachedServers,
  type ReachedServer,
} from '@strandline/sql';
import type { Dialect, Link } from './dialect.js';
import { notPrimary, unavailable } from './errors.js';

/** Milliseconds that a statement waits for a periodic check, and that a probe waits to log out. */
const LONGEST_WAIT = 1_000;

/**
 * Keeps a store's connections on the primary that its address currently reaches. A former primary that stays up may
 * still accept their writes. They are closed together, because a checkpoint on the new server must not cover history
 * that was written to the old one.
 */
export class PrimaryTracker {
  readonly #dialect: Dialect;
  readonly #timeout: number;
  readonly #closing = new AbortController();
  readonly #links = new Map<Link, { readonly server: string; readonly drop: () => void }>();
  readonly reached = new ReachedServers(() => this.#probe());
  #checking: Promise<void> | null = null;
  #checkedAt = 0;
  /** The last primary that a link has reached. */
  #primary: string | null = null;

  /** @param timeout milliseconds to wait for a server's reply */
  constructor(dialect: Dialect, timeout: number) {
    this.#dialect = dialect;
    this.#timeout = timeout;
  }

  /**
   * Registers a new link. If it has reached another server than the open ones, all are checked.
   *
   * Once the store has had a primary, it refuses any other server that is not one. A standby would answer reads, but may lag:
   * its checkpoint would pass for a restored one, and its dead letters may have been handled since. A process begins with a
   * write transaction, so it has had a primary before it reads either.
   */
  async add(link: Link, drop: () => void): Promise<void> {
    const { server, isPrimary } = await this.#describe(link);
    if (isPrimary) this.#primary = server;
    else if (this.#primary !== null && this.#primary !== server)
      throw notPrimary(this.#dialect.name, 'its address leads to a standby');
    if (this.#links.size === 0) this.#checkedAt = performance.now();
    this.#links.set(link, { server, drop });
    if (!this.#isInUse(server)) await this.check();
  }

  remove(link: Link): void {
    this.#links.delete(link);
  }

  /** Closes the links that the address no longer leads to. Never rejects. */
  async check(): Promise<void> {
    // A check in progress may have connected before the address moved.
    await this.#checking;
    await this.#start();
  }

  /** Like `check`, but rate-limited. An address that accepts no new connections does not block the open ones. */
  async checkIfDue(): Promise<void> {
    if (this.#checking === null && performance.now() - this.#checkedAt >= ADDRESS_CHECK_INTERVAL)
      await within(LONGEST_WAIT, this.#start());
  }

  isBalanced(): Promise<boolean> {
    return isBalanced(() => this.#probe());
  }

  close(): void {
    this.#closing.abort();
  }

  #start(): Promise<void> {
    return (this.#checking ??= this.#dropFormerLinks().finally(() => {
      this.#checking = null;
      this.#checkedAt = performance.now();
    }));
  }

  async #dropFormerLinks(): Promise<void> {
    if (this.#links.size === 0) return;
    const primary = await findNewPrimary(this.reached.probe, (server) => this.#isInUse(server));
    if (primary === null) return;
    for (const { server, drop } of this.#links.values()) if (server !== primary) drop();
  }

  #isInUse(server: string): boolean {
    return [...this.#links.values()].every((link) => link.server === server);
  }

  async #probe(): Promise<ReachedServer> {
    this.#closing.signal.throwIfAborted();
    const link = await this.#dialect.link(this.#closing.signal);
    try {
      const reached = await this.#describe(link);
      await within(LONGEST_WAIT, link.end());
      return reached;
    } finally {
      link.destroy();
    }
  }

  async #describe(link: Link): Promise<ReachedServer> {
    const { name, server, isPrimary } = this.#dialect;
    const answer = link.run(
      `select ${server} as server, case when ${isPrimary} then 1 else 0 end as is_primary`,
    );
    const { rows } = await withDeadline(this.#timeout, unlessAborted(answer, this.#closing.signal), () =>
      unavailable(name, `no response within ${String(this.#timeout)} ms`),
    );
    return { server: String(rows[0]?.['server']), isPrimary: Number(rows[0]?.['is_primary']) === 1 };
  }
}
