import { databaseOf, type Bookmark } from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { Committer } from '../engine/committer.js';
import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';

/** Milliseconds between checks, and the longest that the last one may delay a shutdown. */
const CHECK = 1_000;

/**
 * Writes the offset and the bookmarks again when the offset store has lost them. Commits alone do not: an idle pipeline
 * makes none, and its next start would find an offset behind the log that it has released. It also keeps the running
 * server current, in the offset and in the environment's record.
 */
export class OffsetKeeper {
  readonly #context: SessionContext;
  readonly #committer: Committer;
  #bookmarks: readonly Bookmark[] = [];
  /** The count of commits that had found the offset lost, at the last check. */
  #restored: number;
  #checkedRevision = -1;
  /** A loss was noticed, and the bookmarks are not back yet. */
  #isRestoring = false;
  #timer: NodeJS.Timeout | undefined;
  #checking: Promise<void> = Promise.resolve();
  readonly #closing = new AbortController();
  /** The stream's count of reconnects when the server was last asked. Null if it has to be asked. */
  #askedAt: number | null = null;

  constructor(context: SessionContext, committer: Committer) {
    this.#context = context;
    this.#committer = committer;
    this.#restored = context.counters.commits.restored;
  }

  /** In a partitioned pipeline, only the owner of the first partition does this. */
  start(): void {
    if (this.#closed || (this.#context.config.partition ?? 0) > 0) return;
    void this.#learnServer();
    this.#timer = setTimeout(() => {
      this.#checking = this.#check().then(() => {
        this.start();
      });
    }, CHECK).unref();
  }

  /** The last check, before the last commit of a graceful shutdown. */
  async finish(): Promise<void> {
    const { savedRevision, available } = this.#committer;
    const hasSaved = this.#timer !== undefined && savedRevision > this.#context.stream.offset.revision;
    this.close();
    if (hasSaved && available)
      await within(
        CHECK,
        this.#checking.then(() => this.#check()),
      );
  }

  close(): void {
    this.#closing.abort();
    clearTimeout(this.#timer);
  }

  get #closed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Never rejects, and nothing waits for it: the offset must be saved while the source is down too. */
  async #learnServer(): Promise<void> {
    const { config, stream, log } = this.#context;
    const database = databaseOf(config.source);
    if (database === undefined) return;
    const { state, reconnects } = stream.status();
    if (state === 'reconnecting' || reconnects === this.#askedAt) return;
    this.#askedAt = reconnects;
    try {
      const request = { pipeline: config.name, signal: this.#closing.signal, log };
      // The claim has asked, unless the source has reconnected since.
      const claimed = reconnects === 0 ? this.#committer.ownerServer : undefined;
      this.#committer.ownerServer = claimed ?? (await database.identify(request)).runningServer;
      await config.environment?.reached(this.#committer.ownerServer);
    } catch (error) {
      this.#askedAt = null;
      log.debug({ err: errorFields(error) }, 'Cannot ask which server the source has reached.');
    }
  }

  /** Never rejects: the committer reports a store that fails. */
  async #check(): Promise<void> {
    const { config, counters, log } = this.#context;
    try {
      // List the bookmarks first. The check below then detects any earlier data loss, so lost bookmarks are not
      // mistaken for deleted ones.
      const bookmarks = await config.offsets.bookmarks.list(config.name);
      const isLost = await this.#isOffsetLost();
      if (isLost) log.warn({}, 'The offset store has lost recent writes; saving the offset again.');
      if (isLost || this.#needsKeepAlive()) await this.#committer.rewrite();
      this.#isRestoring ||= isLost || counters.commits.restored > this.#restored;
      this.#restored = counters.commits.restored;
      await this.#keepBookmarks(bookmarks);
    } catch (error) {
      log.debug({ err: errorFields(error) }, 'Cannot check the saved offset and bookmarks.');
    }
  }

  async #isOffsetLost(): Promise<boolean> {
    const { config, stream } = this.#context;
    // A partitioned source keeps its offsets itself.
    if (config.partition !== undefined) return false;
    const { savedRevision } = this.#committer;
    const found = await config.offsets.load(config.name);
    if (found === null || found.epoch < stream.offset.epoch) return true;
    return found.epoch === stream.offset.epoch && found.revision < savedRevision;
  }

  /**
   * Another environment may share the offset store but not the SQL store. Its `offsets remove` can detect that this pipeline is running
   * only by its commits.
   */
  #needsKeepAlive(): boolean {
    const isIdle = this.#committer.savedRevision === this.#checkedRevision;
    this.#checkedRevision = this.#committer.savedRevision;
    return isIdle && !this.#closed && this.#context.config.deadLetters?.state !== undefined;
  }

  async #keepBookmarks(found: readonly Bookmark[]): Promise<void> {
    const { config, log } = this.#context;
    const names = new Set(found.map(({ name }) => name));
    const missing = this.#bookmarks.filter(({ name }) => !names.has(name));
    if (!this.#isRestoring) {
      for (const { name, position } of missing)
        log.info({ bookmark: name, position }, 'A bookmark was deleted, or lost by the offset store.');
      this.#bookmarks = found;
      return;
    }
    // A loss just after the listing has taken bookmarks that are still in `found`.
    const all = [...found, ...missing];
    this.#bookmarks = all;
    let restored = 0;
    for (const bookmark of all)
      if ((await config.offsets.bookmarks.create(config.name, bookmark)) === 'created') restored += 1;
    this.#isRestoring = false;
    log.warn(
      { restored },
      'Restored the known bookmarks; any that was created just before the loss is gone.',
    );
  }
}
