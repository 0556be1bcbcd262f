import { setMaxListeners } from 'node:events';
import type { Position, Strand } from '@strandline/core';
import type { Committer } from '../engine/committer.js';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { SessionContext } from '../engine/session-context.js';
import { Tasks } from '../support/promises.js';
import { AheadProbes } from './ahead-probes.js';
import { CatchUp } from './catch-up.js';
import { CrashDetector, isCrash } from './crash-detector.js';
import { FollowerWriter } from './follower-writer.js';
import { HeadWriter } from './head-writer.js';
import { Isolation } from './isolation.js';
import { LoadedPages } from './loaded-pages.js';
import { LookAhead, type SettledAhead } from './look-ahead.js';
import { ProgressAfterCrash } from './progress-after-crash.js';
import { ReleasedKeys } from './released-keys.js';
import { Releaser } from './releaser.js';
import { RestingKeys } from './resting-keys.js';
import { retryAtStart } from './retry-at-start.js';
import { CHECK_INTERVAL } from './slow-keys.js';
import { StoredHeads } from './stored-heads.js';
import { StoredKeys, type StoredHead, type StoredKey } from './stored-keys.js';
import { DeadLetterTable, type ClaimedTable } from './table.js';

export interface DeadLetterStatus {
  /** Keys whose dead letters are being redelivered, or that were released and are queued for that. */
  readonly releasing: readonly string[];
  /** Keys in `parked`, but not in `releasing`, that need no operator: their events only pass through the table. */
  readonly overflowing: number;
  /** Releasing or overflowing keys that are held, and have no event in memory. */
  readonly heldReleased: number;
  /** Parked keys that hold back the log, because the dead-letter table is full. */
  readonly fullKeys: readonly string[];
  /** Whether the dead-letter table is reachable. */
  readonly lettersAvailable: boolean;
  /** True while events run one at a time, to find the one that crashes the process. */
  readonly suspecting: boolean;
}

export type FailingKey = Pick<
  Strand,
  'key' | 'state' | 'length' | 'attempt' | 'firstFailedAt' | 'dueAt' | 'lastError'
> & { readonly group?: Strand['group'] };

interface SessionParts {
  readonly committer: Committer;
  readonly halted: HaltedKeys;
  readonly settledAhead: SettledAhead;
  /** See `Outcomes.backOff` and `ControlSync.isHeldForWork`. */
  readonly backOff: (strand: Strand, dueAt: number) => void;
  readonly isHeldForWork: (key: string) => boolean;
}

/**
 * A session's dead-letter components. `heads` and `followers` put events into the table, and the releaser loads them back
 * into their strands. None of them calls the handler.
 */
export class DeadLetterQueue {
  readonly table: DeadLetterTable;
  readonly catchUp: CatchUp;
  readonly heads: HeadWriter;
  readonly followers: FollowerWriter;
  readonly crashes: CrashDetector;
  readonly probes: AheadProbes;
  readonly resting: RestingKeys;
  readonly storedHeads: StoredHeads;
  readonly #context: SessionContext;
  readonly #claimed: ClaimedTable;
  readonly #committer: Committer;
  readonly #keys = new StoredKeys();
  readonly #released: ReleasedKeys;
  readonly #pages: LoadedPages;
  readonly #releaser: Releaser;
  readonly #lookAhead: LookAhead;
  readonly #isolation: Isolation;
  readonly #writes = new Tasks();
  readonly #stopping = new AbortController();
  #timer: NodeJS.Timeout | undefined;
  /** Null unless this session continues a series of crashes. */
  #afterCrash: ProgressAfterCrash | null;
  #isSavingProgress = false;
  #redelivered = 0;
  #isEnding = false;

  constructor(context: SessionContext, claimed: ClaimedTable, session: SessionParts) {
    const stopping = this.#stopping.signal;
    // Each waiting key listens, and Node takes more than ten listeners for a leak.
    setMaxListeners(Infinity, stopping);
    const table = new DeadLetterTable(context, claimed, stopping, () => session.committer.flush());
    const base = { ...session, table, stopping, keys: this.#keys, writes: this.#writes };
    const catchUp = new CatchUp(context, claimed, base);
    const followers = new FollowerWriter(context, base);
    const crashes = new CrashDetector(context, table, claimed.crashes);
    const released = new ReleasedKeys(context, { ...base, followers, changed: this.settled });
    const parts = { ...base, catchUp, followers, crashes, released };
    this.#context = context;
    this.#claimed = claimed;
    this.#committer = session.committer;
    this.table = table;
    this.catchUp = catchUp;
    this.followers = followers;
    this.crashes = crashes;
    this.#afterCrash = claimed.crashes.unclean ? new ProgressAfterCrash(context, parts, claimed.keys) : null;
    this.heads = new HeadWriter(context, parts);
    this.#released = released;
    this.resting = new RestingKeys(parts);
    this.storedHeads = new StoredHeads(context, parts);
    this.#pages = new LoadedPages(context, parts);
    this.#releaser = new Releaser(context, { ...parts, pages: this.#pages });
    this.#lookAhead = new LookAhead(context, parts);
    this.probes = new AheadProbes(context, this.#lookAhead, session.settledAhead);
    this.#isolation = new Isolation(context, { ...parts, heads: this.heads, lookAhead: this.#lookAhead });
  }

  start(): void {
    if (this.#stopping.signal.aborted) return;
    this.#released.start();
    this.#timer = setInterval(this.#check, CHECK_INTERVAL);
    if (this.#claimed.keys.length > 0)
      this.#writes.add(retryAtStart(this.#context, this.#claimed, this.#stopping.signal));
  }

  status(): DeadLetterStatus {
    const keys = this.#keys;
    const { holds, strands } = this.#context.executor;
    const moving = (['delivering', 'queued', 'released', 'parking'] as const).flatMap((state) => [
      ...keys.in(state),
    ]);
    return {
      releasing: moving.filter(({ reportedState }) => reportedState === 'releasing').map(({ key }) => key),
      overflowing: moving.filter(({ reportedState }) => reportedState === 'overflowing').length,
      heldReleased: moving.filter(
        ({ key, reportedState }) => reportedState !== 'parked' && holds.has(key) && !strands.has(key),
      ).length,
      fullKeys: this.followers.fullKeys,
      lettersAvailable: this.table.available,
      suspecting: this.crashes.active,
    };
  }

  /** The keys that wait in the table for their next attempt. Those that count as parked are left out. */
  *failingKeys(): Generator<
    FailingKey & {
      readonly id: string;
      readonly failures: Pick<NonNullable<Strand['attempts']['failures']>, 'history'>;
    }
  > {
    const { holds, groups } = this.#context.executor;
    for (const state of ['released', 'queued', 'delivering'] as const)
      for (const { key, attempts, reportedState, head, letters } of this.#keys.in(state)) {
        const failures = attempts?.calls.failures ?? null;
        if (attempts === null || failures === null || reportedState === 'parked') continue;
        const { calls, dueAt } = attempts;
        const { firstAt: firstFailedAt, lastError } = failures;
        yield {
          key,
          state: holds.has(key) ? 'held' : 'backoff',
          id: attempts.id,
          failures,
          length: Math.max(1, letters),
          attempt: calls.attempt,
          firstFailedAt,
          dueAt,
          lastError,
          group: groups?.get(head?.group),
        };
      }
  }

  /** The keys that wait in the table because their handler has deferred an event that has not failed. */
  *deferredKeys(): Generator<FailingKey> {
    const now = performance.now();
    for (const { key, attempts } of this.#keys.in('released'))
      if (attempts?.calls.failures === null && attempts.dueAt > now) {
        const { dueAt } = attempts;
        yield {
          key,
          state: 'backoff',
          length: 1,
          attempt: 0,
          firstFailedAt: NaN,
          dueAt,
          lastError: undefined,
        };
      }
  }

  /** The keys that are not parked, each with its first pending event if that is known, and the number of its dead letters. */
  *releasedHeads(): Generator<readonly [key: string, head: StoredHead | null, letters: number]> {
    const { strands, groups } = this.#context.executor;
    for (const state of ['delivering', 'queued', 'released', 'parking', 'ahead'] as const)
      for (const stored of this.#keys.in(state)) {
        if (stored.isParked) continue;
        const strand = strands.get(stored.key);
        if (
          strand !== undefined &&
          (state === 'delivering' || (state === 'released' && stored.head === null))
        )
          stored.noteHead(strand.head.event, groups);
        yield [stored.key, stored.head, Math.max(0, stored.letters)];
      }
  }

  get canOverflow(): boolean {
    return this.#isolation.canOverflow;
  }

  /** Null for a live key. */
  stateOf(key: string): StoredKey['reportedState'] {
    return this.#keys.get(key)?.reportedState ?? null;
  }

  /** Whether some key has dead letters that are being delivered, or can be at any moment. */
  get hasUnparkedKeys(): boolean {
    return this.#keys.size > this.#keys.in('parked').size;
  }

  storedKeys(): Iterable<string> {
    return this.#keys.names();
  }

  /** The session's record of a key that has dead letters. */
  stored(key: string): Readonly<StoredKey> | undefined {
    return this.#keys.get(key);
  }

  /** Delivers no further dead letter of the keys until the returned function is called. Unlike a hold, it leaves a backoff as it is. */
  stop(keys: readonly string[]): () => void {
    const { stopped } = this.#keys;
    for (const key of keys) stopped.set(key, (stopped.get(key) ?? 0) + 1);
    this.#pages.stop();
    return () => {
      for (const key of keys) {
        const left = (stopped.get(key) ?? 1) - 1;
        if (left > 0) stopped.set(key, left);
        else stopped.delete(key);
        this.#released.recheck(this.#keys.get(key));
      }
      this.#context.advance();
    };
  }

  /** An operator in this process may have released keys. */
  pollNow(): void {
    this.#released.pollNow();
  }

  /** Applies the failure policy to a strand that is out of retries. */
  exhausted(strand: Strand, error: unknown): void {
    this.probes.exhaustedKey = strand.key;
    if (strand.origin === 'log') this.heads.exhausted(strand, error);
    else if (strand.origin === 'table') this.#pages.exhausted(strand, error);
    else this.probes.stopped(strand);
    if (isCrash(error)) void this.crashes.delayCalls(this.#saveCulprit());
  }

  readonly settled = (): void => {
    const { counters, executor } = this.#context;
    const { progress, strands } = executor;
    counters.lettersHandled += progress.redelivered - this.#redelivered;
    this.#redelivered = progress.redelivered;
    if (strands.stopped.length > 0) for (const strand of strands.stopped.splice(0)) this.#stopped(strand);
    if (this.#stopping.signal.aborted) this.#pages.sweep();
    this.#releaser.recheck();
    if (this.crashes.active && progress.unsettled === 0 && !this.#hasReleasedKeys()) this.crashes.drained();
  };

  markHandled(): Promise<void> {
    return this.#pages.markAll();
  }

  saved(watermark: Position): void {
    this.#releaser.recheck();
    this.table.pruneIfDue(watermark);
  }

  /** Loads no more dead letters, and stops waiting for the log or an unreachable table. */
  stopTaking(): void {
    this.#stopping.abort();
    clearInterval(this.#timer);
    this.#lookAhead.cancel();
    this.#pages.sweep();
    this.followers.stopCollecting();
  }

  /** For a session that is ending: resolves when no dead letter is being handled or stored. */
  async idle(): Promise<void> {
    this.#isEnding = true;
    this.#lookAhead.cancel();
    this.followers.stopCollecting();
    await this.#lookAhead.tasks.idle();
    await this.#releaser.tasks.idle();
    await this.#writes.idle();
  }

  /**
   * The crash record names one event. If a second fatal event ran before the first was stored, each would replace the other
   * there forever. A skipped event also needs the offset, or it would run again.
   */
  async #saveCulprit(): Promise<void> {
    await this.#writes.idle();
    if (!this.#stopping.signal.aborted) await this.#committer.commit();
  }

  #checkProgress(progress: ProgressAfterCrash): void {
    if (this.crashes.active && progress.isDrained()) this.crashes.drained();
    if (!this.crashes.active && !this.#isSavingProgress && progress.isMade())
      this.#writes.add(this.#endSeries());
  }

  /** The progress is saved first. Otherwise each session could make the same progress, and then die at the same event. */
  async #endSeries(): Promise<void> {
    this.#isSavingProgress = true;
    const [isSaved] = await Promise.all([this.#committer.flush(), this.markHandled()]);
    if (isSaved && !this.#stopping.signal.aborted && this.crashes.endSeries()) this.#afterCrash = null;
    this.#isSavingProgress = false;
  }

  #stopped(strand: Strand): void {
    if (strand.origin === 'table') this.#pages.stopped(strand);
    else if (strand.origin === 'ahead') this.probes.stopped(strand);
    else {
      this.#released.recheck(this.#keys.get(strand.key));
      if (!this.#isEnding && !this.#stopping.signal.aborted) this.#isolation.stopped(strand);
    }
  }

  #hasReleasedKeys(): boolean {
    const keys = this.#keys;
    if (keys.in('queued').size + keys.in('delivering').size > 0) return true;
    const { holds } = this.#context.executor;
    return [...keys.in('released'), ...keys.in('ahead')].some(({ key }) => !holds.has(key));
  }

  readonly #check = (): void => {
    this.#pages.sweep();
    this.#pages.check();
    this.#released.recheckAll();
    this.#releaser.recheck();
    if (this.#isEnding) return;
    if (this.#afterCrash !== null && this.crashes.hasCalled) this.#checkProgress(this.#afterCrash);
    this.resting.check();
    this.probes.check();
    this.#isolation.check();
    this.#lookAhead.cancelIfUnused();
  };
}
