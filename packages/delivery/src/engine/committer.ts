import {
  OwnershipLostError,
  type CommitResult,
  type Offset,
  type Position,
  type PositionRange,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import { storedAs } from '../config/config.js';
import { isRetryable } from '../support/errors.js';
import { errorWarning } from '../support/warnings.js';
import { emit } from '../telemetry/channels.js';
import { ownerIdentity, recordsOf, type Records } from '../support/progress.js';
import { OutageLog } from './outage-log.js';
import type { SessionContext } from './session-context.js';

/** The most milliseconds between saves of the progress while a SQL store has not answered. It may be cut off. */
const SLOW_STORE = 1_000;

const OFFSET_STORE = {
  began: 'cannot save the offset; retrying, and delivering until the window is full',
  ended: 'the offset store is reachable again',
};
const SQL_STORE = {
  began:
    'cannot save the checkpoint in the SQL store, so the offset waits; retrying, and delivering until the window is full',
  ended: 'the SQL store accepts checkpoints again',
};

/** The rest of an offset, read at the same instant as its watermark. */
export interface ProgressReading {
  /** The ranges above the watermark that this owner or an earlier one has settled. */
  readonly completed: readonly PositionRange[];
  /** Everything that committed before this time is settled. Null when unknown. */
  readonly settledBefore: string | null;
}

export type Positions = Pick<Offset, 'watermark' | 'completed'>;

/** State that must be durable before the offset moves. */
export interface CommitPrerequisite {
  /** It needs a commit even if the offset has not changed. */
  readonly needsCommit: boolean;
  /** Its last write has failed. A `beforeCommit` that has nothing to write succeeds all the same. */
  readonly isFailing?: boolean;
  /** The ranges of an offset that stays where the session has begun. */
  readonly firstRanges?: Positions['completed'];
  /** Stores everything that is settled now, and returns the records to save with the offset. */
  beforeCommit(watermark: Position, revision: number): Promise<Records>;
  /** Whether the offset should stay where it is for now, so that more events share the next `beforeCommit`. */
  mayWait?(): boolean;
  /** The record of the progress beyond an offset that stays. Null if there is none for this progress. */
  ahead?(saved: Positions, now: Positions): Records | null;
  /** The records for the last watermark that `beforeCommit` accepted, or for the claimed one. */
  unchanged?(): Records;
  /** The offset store has acknowledged an offset with these records. */
  saved?(records: Records): void;
  /** Never rejects. */
  close(): Promise<void>;
}

/**
 * Saves the offset every `commitInterval` while it moves, one commit at a time. An unreachable store is retried at the same
 * interval, and the unsaved events count against the window meanwhile.
 */
export class Committer {
  /** Whether the last commit reached the store. */
  available = true;
  /** While it is not `available`: the checkpoint or the history has failed, and not the offset store. */
  awaitsSqlStore = false;
  watermark: Position;
  /** How many of this session's settled events are saved. */
  savedSettled = 0;
  /** The last revision that the store has acknowledged. */
  savedRevision: number;
  /** The source's running server, once it is known. Each commit records it. */
  ownerServer: string | undefined;
  readonly #context: SessionContext;
  readonly #checkpoint: () => ProgressReading;
  readonly #saved: (watermark: Position) => void;
  readonly #prerequisite: CommitPrerequisite | null;
  readonly #hurryAt: number;
  readonly #offsetStore: OutageLog;
  readonly #sqlStore: OutageLog;
  #timer: NodeJS.Timeout | undefined;
  #pending: Promise<void> | null = null;
  #stopped = false;
  #isFinished = false;
  #hasGivenUp = false;
  /** Why the last commit has failed or was fenced. Null if it has succeeded. */
  #error: unknown = null;
  #mustRewrite = false;
  #isPreparing = false;
  /** Something waits until this many settled events are saved. */
  #awaited = 0;
  /** How many settled events were saved beyond an offset that had to stay. */
  #aheadSettled = 0;
  #revision: number;
  /** The positions of the last offset that was sent to the store. */
  #sent: Positions;

  /** @param saved called once the store has acknowledged a watermark */
  constructor(
    context: SessionContext,
    checkpoint: () => ProgressReading,
    saved: (watermark: Position) => void,
    prerequisite: CommitPrerequisite | null = null,
  ) {
    this.#prerequisite = prerequisite;
    this.#context = context;
    this.#checkpoint = checkpoint;
    this.#saved = saved;
    this.#revision = context.stream.offset.revision;
    this.savedRevision = this.#revision;
    this.watermark = context.stream.offset.watermark;
    this.#sent = {
      watermark: this.watermark,
      completed: prerequisite?.firstRanges ?? context.stream.offset.completed,
    };
    this.ownerServer = recordsOf(context.stream.offset.identity).ownerServer;
    this.#hurryAt = Math.ceil(context.config.window.events / 2);
    this.#offsetStore = new OutageLog(context.log, OFFSET_STORE);
    this.#sqlStore = new OutageLog(context.log, SQL_STORE);
  }

  start(): void {
    if (this.#stopped) return;
    this.#schedule();
  }

  /** Settled events that a crash or a failover may deliver again. */
  get unsaved(): number {
    return this.#context.executor.progress.settled - this.savedSettled;
  }

  /** Whether reading must wait for a commit. Progress that is saved beyond the offset makes room for one more window. */
  get isBehind(): boolean {
    const { events } = this.#context.config.window;
    const ahead = Math.min(events, Math.max(0, this.#aheadSettled - this.savedSettled));
    return this.unsaved - ahead >= events;
  }

  /** The store that is to blame while `isBehind`. The SQL store may hang, and so not have failed yet. */
  get awaited(): 'offset store' | 'SQL store' {
    const isSqlStore = this.#isPreparing || this.awaitsSqlStore;
    return isSqlStore && !this.#offsetStore.isFailing ? 'SQL store' : 'offset store';
  }

  /** Whether a store that a commit needs has failed, and has not answered since. */
  get isFailing(): boolean {
    return !this.available || this.#offsetStore.isFailing || this.#sqlStore.isFailing;
  }

  /** Commits early when half a window is unsaved. */
  hurry(): void {
    if (this.available && this.#pending === null && !this.#stopped && this.unsaved >= this.#hurryAt)
      void this.commit();
  }

  /** Commits even if nothing has moved. Never rejects; a commit that fails is retried as usual. */
  rewrite(): Promise<void> {
    this.#mustRewrite = true;
    return this.#stopped ? Promise.resolve() : this.#commit('routine');
  }

  /** Makes the next commit save this many settled events, even if they are few. */
  expedite(settled: number): void {
    this.#awaited = Math.max(this.#awaited, settled);
  }

  /**
   * Stops the timer and makes a last commit. Never rejects.
   *
   * @param isStop the session ends without an error, so only the log can say why that commit was refused
   */
  async finish(isStop = false): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    await this.commit();
    const hasFailed = isStop ? this.#error !== null : !this.available;
    if (hasFailed && !this.#hasGivenUp) this.#warnOfFinalOffset();
    this.#isFinished = true;
    await this.#prerequisite?.close();
  }

  /** For a stop that no longer waits for `finish`. Sends no further offset, because the log is about to be given up. */
  giveUp(): void {
    this.#hasGivenUp = true;
    if (!this.#isFinished) this.#warnOfFinalOffset();
  }

  /** Commits everything that is settled. Resolves with false if a later commit has yet to do that. Never rejects. */
  async flush(): Promise<boolean> {
    while (this.#pending !== null) await this.#pending;
    if (this.#stopped) return this.#isFinished;
    const before = this.savedRevision;
    this.#mustRewrite = true;
    await this.commit();
    return this.savedRevision > before;
  }

  /** Commits now, if there is anything to save. Never rejects. */
  commit(): Promise<void> {
    return this.#commit('urgent');
  }

  async #commit(kind: 'routine' | 'urgent'): Promise<void> {
    // A loop, because several callers may wait for one commit. With none pending, `#pending` must be set synchronously.
    while (this.#pending !== null) await this.#pending;
    const { watermark, settled } = this.#context.executor.progress;
    const hasMoved = watermark !== this.watermark || settled !== this.savedSettled;
    const isNeeded = this.#prerequisite?.needsCommit === true;
    if (this.#hasGivenUp || (!hasMoved && !this.#mustRewrite && !isNeeded)) return;
    const mayWait =
      kind === 'routine' && this.savedSettled >= this.#awaited && this.#prerequisite?.mayWait?.() === true;
    this.#pending = this.#save(watermark, settled, mayWait).finally(() => {
      this.#pending = null;
    });
    await this.#pending;
  }

  #schedule(): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(() => {
      void this.#commit('routine').then(() => {
        this.#schedule();
      });
    }, this.#context.config.commitInterval);
  }

  async #save(watermark: Position, settled: number, mayWait: boolean): Promise<void> {
    const { scope, counters, labels } = this.#context;
    this.#revision += 1;
    const startedAt = performance.now();
    const report = (result: CommitResult | 'failed', error: unknown): void => {
      const duration = (performance.now() - startedAt) / 1_000;
      counters.commits[result] += 1;
      emit('strandline:commit:end', () => ({ ...labels, result, duration, watermark, error }));
    };
    try {
      const checkpoint = this.#checkpoint();
      const positions = { watermark, completed: checkpoint.completed };
      const ahead = mayWait ? (this.#prerequisite?.ahead?.(this.#sent, positions) ?? null) : null;
      const result = await (ahead === null ? this.#advance(positions) : this.#stay(ahead));
      report(result, null);
      this.#onResult(result, watermark);
      // Stale: a newer revision of ours that seemed lost has arrived after all. The next commit supersedes it.
      if (result === 'fenced' || result === 'stale') return;
      this.savedRevision = this.#revision;
      this.#mustRewrite = false;
      if (ahead !== null) return;
      this.watermark = watermark;
      this.savedSettled = settled;
      scope.settledBefore = checkpoint.settledBefore;
      this.#saved(watermark);
    } catch (error) {
      report('failed', error);
      this.#onError(error);
    }
  }

  async #advance(positions: Positions): Promise<CommitResult> {
    const prerequisite = this.#prerequisite;
    if (prerequisite === null) return this.#send(positions, {});
    const { progress } = this.#context.executor;
    const { settled } = progress;
    const records = await this.#prepare(prerequisite, positions.watermark);
    // Events that have settled meanwhile may be saved already, and this offset must not take that back.
    const ahead = progress.settled === settled ? null : this.#aheadOf(positions);
    return this.#send(positions, { ...records, ...ahead });
  }

  /** The record of the present progress beyond these positions. */
  #aheadOf(positions: Positions): Records | null {
    const { watermark } = this.#context.executor.progress;
    const now = { watermark, completed: this.#checkpoint().completed };
    return this.#prerequisite?.ahead?.(positions, now) ?? null;
  }

  #stay(ahead: Records | null): Promise<CommitResult> {
    return this.#send(this.#sent, { ...this.#prerequisite?.unchanged?.(), ...ahead });
  }

  async #prepare(prerequisite: CommitPrerequisite, watermark: Position): Promise<Records> {
    const { config, executor, signals } = this.#context;
    const storing = prerequisite.beforeCommit(watermark, this.#revision);
    this.#isPreparing = true;
    try {
      const interval = Math.min(SLOW_STORE, config.commitInterval);
      // In a backlog, the window would fill before the first interval has passed.
      for (
        let wait = this.unsaved >= this.#hurryAt ? 0 : interval;
        !(await within(wait, storing)) && !this.#hasGivenUp;
        wait = interval
      ) {
        const { settled } = executor.progress;
        if (await this.#saveReadProgress()) this.#aheadSettled = settled;
        this.#revision += 1;
        signals.settled();
      }
      const records = await storing;
      this.awaitsSqlStore = false;
      if (prerequisite.isFailing !== true) this.#sqlStore.succeeded({ watermark });
      return records;
    } catch (error) {
      this.awaitsSqlStore = true;
      if (isRetryable(error) && !this.#stopped) this.#sqlStore.failed(error);
      await this.#saveReadProgress();
      throw error;
    } finally {
      this.#isPreparing = false;
    }
  }

  async #send({ watermark, completed }: Positions, records: Records): Promise<CommitResult> {
    const { stream } = this.#context;
    if (this.#hasGivenUp) return 'stale';
    this.#sent = { watermark, completed };
    const result = await this.#store({
      identity: ownerIdentity(stream, { ...records, ownerServer: this.ownerServer }),
      watermark,
      completed,
      epoch: stream.offset.epoch,
      revision: this.#revision,
      savedAt: new Date().toISOString(),
    });
    if (result === 'saved' || result === 'restored') this.#prerequisite?.saved?.(records);
    return result;
  }

  async #store(offset: Offset): Promise<CommitResult> {
    const { config } = this.#context;
    try {
      const result = await config.offsets.commit(storedAs(config), offset);
      this.#offsetStore.succeeded({ watermark: offset.watermark });
      return result;
    } catch (error) {
      // After a stop nothing is retried, and `finish` says what that means.
      if (isRetryable(error) && !this.#stopped) this.#offsetStore.failed(error);
      throw error;
    }
  }

  /**
   * The offset cannot advance, but the source's identity records which events were read. A SQL store often fails
   * because its server is failing over, and the next owner must be able to determine whether those events were lost
   * with it.
   *
   * @returns whether the settled events were saved too
   */
  async #saveReadProgress(): Promise<boolean> {
    if (this.#prerequisite?.unchanged === undefined) return false;
    const ahead = this.#aheadOf(this.#sent);
    const result = await this.#stay(ahead).catch(() => null);
    return ahead !== null && (result === 'saved' || result === 'restored');
  }

  #onResult(result: CommitResult, watermark: Position): void {
    const { log } = this.#context;
    this.available = true;
    this.#error = null;
    if (result === 'fenced')
      this.#onError(new OwnershipLostError('A newer owner has claimed the offset of this pipeline.'));
    if (result === 'restored')
      log.warn({ watermark }, 'the offset store had lost the offset; saved it again');
  }

  #onError(error: unknown): void {
    const { signals } = this.#context;
    this.#error = error;
    if (!isRetryable(error)) {
      (error instanceof OwnershipLostError ? signals.lost : signals.failed)(error);
      return;
    }
    this.available = false;
  }

  #warnOfFinalOffset(): void {
    this.#context.log.warn(
      this.#error === null ? {} : errorWarning(this.#error),
      'cannot save the final offset; events settled since the last save will be delivered again',
    );
  }
}
