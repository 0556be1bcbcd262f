import {
  advise,
  databaseOf,
  OwnershipLostError,
  runningServerOf,
  strandline,
  StrandlineError,
  type Offset,
  type OffsetSeed,
  type OpenRequest,
  type SourceIdentity,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { PipelineError } from '../support/errors.js';
import { fenceOf, formerAddresses } from '../support/fence.js';
import { inLog, repairOf } from '../support/position.js';
import { ownersOf, recordsOf, withoutRecords, withRecords, type Records } from '../support/progress.js';
import { checkpointsOf, progressOf, requireProgress, resumingOn, type ClaimedProgress } from './progress.js';

/**
 * The revision to claim with when there was no offset. One that has appeared since keeps its identity, because it may be
 * that of another database's pipeline with the same name.
 */
const NO_REVISION = -1;

/**
 * Loads and claims the offset for a source that opens. The source is given the position to resume at, from whichever
 * store applies. Its phases are:
 *
 *     new ──load──► loaded ──claim──► claimed ──opened──► open
 *
 * The source checks what it has loaded against its log, takes its lock, and claims. It may load and claim again before it is open.
 *
 * A claim must return the last positions of the former owner, who can commit until it is fenced. It therefore takes three steps:
 * it reads both stores again, raises the epoch (`#fence`), and only then decides where to resume (`#resume`). For example, a standby
 * loads 10, and the owner saves 20 and dies. Its slot has released the log up to 20, so the claim must return 20 and not 10.
 */
export class OffsetClaim {
  /** The progress from the latest load or claim. */
  progress: ClaimedProgress = { saved: null, owner: null, offset: null, behind: null, server: null };
  /** The source's server, if it has offered it with its claim. */
  server: Parameters<OpenRequest['claim']>[1];
  readonly #config: PipelineConfig;
  readonly #isNewServer: boolean;
  #ownerServer: string | undefined;
  #phase: 'new' | 'loaded' | 'claimed' | 'open' = 'new';

  /**
   * @param isNewServer the history has vouched for the log's positions, but does not have the events since the checkpoint
   */
  constructor(config: PipelineConfig, isNewServer = false) {
    this.#isNewServer = isNewServer;
    this.#config = config;
  }

  /** Whether a missing offset was lost, as opposed to never saved or reset. */
  readonly hasRun = (): boolean => this.progress.behind === 'offset store';

  readonly load = async (): Promise<Offset | null> => {
    const config = this.#config;
    // An open stream asks only whether another process has claimed, and must not depend on the SQL store for that.
    if (this.#phase === 'open') return config.offsets.load(storedAs(config));
    this.progress = await this.#require();
    this.#phase = 'loaded';
    return this.progress.offset;
  };

  /** @param seed the source's identity, and its position for a first start */
  readonly claim = async (seed: OffsetSeed): Promise<Offset> => {
    const config = this.#config;
    const hasRecords =
      config.partition === undefined && (config.history ?? checkpointsOf(config)) !== undefined;
    if (!hasRecords) {
      await this.#askServer();
      const saved = await this.#claimPlain(seed);
      return this.#claimed({ saved, owner: null, offset: saved, behind: null, server: null });
    }
    const [server = null] = await Promise.all([checkpointsOf(config)?.server?.(), this.#askServer()]);
    const current = { ...(await this.#require()), server };
    this.#refuseFenced(current.saved);
    const saved = await this.#fence(seed, current);
    if (saved === null) return this.claim(seed);
    return this.#claimed({ ...current, saved, offset: this.#resume(seed, current, saved) });
  };

  /**
   * Names the SQL store as the cause if the source cannot go back to the checkpoint. The source's own error would blame
   * its slot or the offset store.
   */
  explain(error: unknown): unknown {
    const isReleased = error instanceof StrandlineError && String(error.code).endsWith('_SLOT_ADVANCED');
    if (!isReleased || this.progress.behind !== 'SQL store') return error;
    const position = this.progress.offset?.watermark;
    return new PipelineError(
      'PIPELINE_STORE_BEHIND',
      `The SQL store went back to ${position ?? ''} in a restore or failover, and the log after that has been released. ` +
        'The dead letters and inbox effects of later events are lost.',
      this.#config.history === undefined
        ? advise`To deliver every row of the table again, drop the slot, run ${strandline('offsets', 'reset')}, and start with start: 'snapshot'. A newer backup of the SQL store would avoid the repeats.`
        : advise`Run ${strandline('verify', '--repair')}, which delivers those events again. A newer backup of the SQL store would avoid the repeats.`,
      { cause: error, position },
    );
  }

  /** To be called when the source has opened. */
  opened(): void {
    this.#phase = 'open';
  }

  /** For a partition, and for a pipeline without checkpoints. */
  async #claimPlain(seed: OffsetSeed): Promise<Offset> {
    // A source may claim without loading.
    const { saved } = this.#phase === 'new' ? await this.#require() : this.progress;
    this.#refuseFenced(saved);
    const records = { ...this.#database(), ...this.#owners(saved) };
    const plain = { ...seed, identity: withRecords(withoutRecords(seed.identity), records) };
    const revision = saved === null && this.#phase !== 'new' ? NO_REVISION : undefined;
    return this.#config.offsets.claim(storedAs(this.#config), plain, revision);
  }

  /** Null if the former owner has committed since `current` was read, and may have named a newer checkpoint. It is fenced now. */
  async #fence(seed: OffsetSeed, current: ClaimedProgress): Promise<Offset | null> {
    const [{ offsets }, name, loaded] = [this.#config, storedAs(this.#config), this.progress];
    // Before the first checkpoint, the seed would replace a lost offset, and it lacks the plan of a first start.
    const losesPlan = current.offset === null && repairOf(loaded.offset?.watermark) !== null;
    // The checkpoint may be of another timeline than the offset that the source has checked, even at the same position.
    const wasRestored = (current.saved?.epoch ?? Infinity) < (loaded.saved?.epoch ?? 0);
    if (
      losesPlan ||
      wasRestored ||
      (current.behind === 'offset store' && loaded.saved !== null && loaded.behind === null)
    )
      throw new OwnershipLostError('The offset store lost the offset while this process was starting.');
    // A lost offset comes back as it was just read, or as the checkpoint. The source's seed lacks an unfinished repair.
    const stored = current.saved ?? current.offset;
    // The source has checked only the positions that it loaded. Others may lie beyond a fork, and it will start again for them.
    const checked = stored === null || isSameInLog(current.offset, loaded.offset) ? seed : stored;
    // A claim replaces the identity and keeps the positions, so the records that describe those must stay.
    const kept = { identity: this.#identity(checked, stored), watermark: (stored ?? seed).watermark };
    const revision = current.saved?.revision ?? NO_REVISION;
    let saved = await offsets.claim(name, kept, revision);
    // A claim that creates the offset gives it revision 0.
    if (saved.revision !== (current.saved?.revision ?? 0)) return null;
    // An offset store that has lost its epoch would be fenced by the SQL store.
    while (saved.epoch <= (current.owner?.epoch ?? 0)) saved = await offsets.claim(name, kept, revision);
    return saved;
  }

  #resume(seed: OffsetSeed, current: ClaimedProgress, saved: Offset): Offset {
    const server = this.#isNewServer ? null : current.server;
    const found = checkpointsOf(this.#config) && resumingOn(server, progressOf(saved, current.owner));
    const resumed = found?.offset ?? saved;
    // `loadProgress` may have found that the saved ranges no longer hold.
    const completed = current.offset?.completed.length === 0 ? [] : resumed.completed;
    const records = { ...this.#database(), ...this.#owners(saved) };
    return { ...resumed, completed, identity: withRecords(this.#identity(seed, resumed), records) };
  }

  #claimed(progress: ClaimedProgress & { readonly offset: Offset }): Offset {
    this.progress = progress;
    if (this.#phase !== 'open') this.#phase = 'claimed';
    return progress.offset;
  }

  async #require(): Promise<ClaimedProgress> {
    const progress = await requireProgress(this.#config);
    const isAhead = this.#isNewServer && recordsOf(progress.saved?.identity ?? {}).ahead !== undefined;
    return isAhead ? resumingOn(null, progress) : progress;
  }

  #refuseFenced(saved: Offset | null): void {
    if (saved !== null) this.#config.environment?.refuseFenced(saved.identity, this.#ownerServer);
  }

  #identity(seed: OffsetSeed, offset: Offset | null): SourceIdentity {
    const { historyMark = '', ...others } = recordsOf(offset?.identity ?? {});
    return withRecords(withoutRecords(seed.identity), {
      ...(checkpointsOf(this.#config) && others),
      ...(this.#config.history && { historyMark }),
      ...(this.#isNewServer && { ahead: undefined }),
      ...this.#owners(offset),
    });
  }

  /** The session asks again if this fails, or if the source has not offered its server. */
  async #askServer(): Promise<void> {
    this.#ownerServer = await runningServerOf(this.server)?.catch(() => undefined);
  }

  #owners(offset: Offset | null): Records {
    const { source, deadLetters, partition, environment } = this.#config;
    const lettersWait = deadLetters !== undefined && partition === undefined ? 'yes' : undefined;
    const ownerAddress = databaseOf(source)?.address;
    const fence = fenceOf(formerAddresses(offset?.identity ?? {}), ownerAddress);
    const owner = { ownerAddress, ownerServer: this.#ownerServer, plainId: environment?.plainId, ...fence };
    return { ...ownersOf(offset?.identity), lettersWait, ...owner };
  }

  #database(): Records {
    const database = databaseOf(this.#config.source);
    return { urlDatabase: database?.kind === 'mysql' ? (database.settings().database ?? '') : undefined };
  }
}

function isSameInLog(a: Offset | null, b: Offset | null): boolean {
  const [first, second] = [a && inLog(a), b && inLog(b)];
  return (
    first?.watermark === second?.watermark && first?.completed.at(-1)?.last === second?.completed.at(-1)?.last
  );
}
