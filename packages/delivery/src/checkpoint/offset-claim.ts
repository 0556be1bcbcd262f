import {
  OwnershipLostError,
  StrandlineError,
  type Offset,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { PipelineError } from '../support/errors.js';
import { inLog } from '../support/position.js';
import { recordsOf, withoutRecords, withRecords } from '../support/progress.js';
import { checkpointsOf, progressOf, requireProgress, resumingOn, type ClaimedProgress } from './progress.js';

/**
 * The revision to claim with when there was no offset. One that has appeared since keeps its identity, because it may be
 * that of another database's pipeline with the same name.
 */
const NO_REVISION = -1;

/**
 * Loads and claims the offset for a source that opens. The source is given the position to resume at, from whichever
 * store applies.
 */
export class OffsetClaim {
  /** The progress from the latest load or claim. */
  progress: ClaimedProgress = { saved: null, owner: null, offset: null, behind: null, server: null };
  readonly #config: PipelineConfig;
  readonly #isNewServer: boolean;
  #isOpen = false;
  #hasLoaded = false;

  /** @param isNewServer the history has vouched for the log's positions, but does not have the events since the checkpoint */
  constructor(config: PipelineConfig, isNewServer = false) {
    this.#isNewServer = isNewServer;
    this.#config = config;
  }

  /** Whether a missing offset was lost, as opposed to never saved or reset. */
  readonly hasRun = (): boolean => this.progress.behind === 'offset store';

  readonly load = async (): Promise<Offset | null> => {
    const config = this.#config;
    // An open stream asks only whether another process has claimed, and must not depend on the SQL store for that.
    if (this.#isOpen) return config.offsets.load(storedAs(config));
    this.progress = await this.#require();
    this.#hasLoaded = true;
    return this.progress.offset;
  };

  readonly claim = async (seed: OffsetSeed): Promise<Offset> => {
    const config = this.#config;
    const name = storedAs(config);
    const hasRecords =
      config.partition === undefined && (config.history ?? checkpointsOf(config)) !== undefined;
    if (!hasRecords) {
      const expected = this.#hasLoaded && this.progress.saved === null ? NO_REVISION : undefined;
      const saved = await config.offsets.claim(
        name,
        { ...seed, identity: withoutRecords(seed.identity) },
        expected,
      );
      this.progress = { saved, owner: null, offset: saved, behind: null, server: null };
      return saved;
    }
    const server = (await checkpointsOf(config)?.server?.()) ?? null;
    const before = await this.#require();
    // The checkpoint may be of another timeline than the offset that the source has checked, even at the same position.
    if (before.behind === 'offset store' && this.progress.saved !== null && this.progress.behind === null)
      throw new OwnershipLostError('The offset store lost the offset while this process was starting.');
    const stored = before.saved ?? before.offset;
    // The source has checked only the positions that it loaded. Others may lie beyond a fork, and it will start again for them.
    const checked = stored === null || isSameInLog(before.offset, this.progress.offset) ? seed : stored;
    // A claim replaces the identity and keeps the positions, so the records that describe those must stay.
    const identity = this.#identity(checked, stored);
    // A lost offset comes back as it was just read, or as the checkpoint. The source's seed lacks an unfinished repair.
    const kept = { identity, watermark: (stored ?? seed).watermark };
    const revision = before.saved?.revision ?? NO_REVISION;
    let saved = await config.offsets.claim(name, kept, revision);
    // The former owner has committed since the load, and may have named a newer checkpoint. It is fenced now.
    // A claim that creates the offset gives it revision 0.
    if (saved.revision !== (before.saved?.revision ?? 0)) return this.claim(seed);
    // An offset store that has lost its epoch would be fenced by the SQL store.
    while (saved.epoch <= (before.owner?.epoch ?? 0))
      saved = await config.offsets.claim(name, kept, revision);
    const { owner, behind } = before;
    const found =
      checkpointsOf(config) === undefined
        ? null
        : resumingOn(this.#isNewServer ? null : server, progressOf(saved, owner));
    const resumed = found?.offset ?? saved;
    // The load may have found that the saved ranges no longer hold.
    const completed = before.offset?.completed.length === 0 ? [] : resumed.completed;
    const offset = { ...resumed, completed, identity: this.#identity(seed, resumed) };
    this.progress = { saved, owner, offset, behind, server };
    return offset;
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
        ? "Restore a newer backup. Otherwise drop the slot, run `strandline offsets reset`, and read the table again with start: 'snapshot'."
        : 'Restore a newer backup, or run `strandline verify --repair` to deliver those events again.',
      { cause: error, position },
    );
  }

  /** To be called when the source has opened. */
  opened(): void {
    this.#isOpen = true;
  }

  async #require(): Promise<ClaimedProgress> {
    const progress = await requireProgress(this.#config);
    const isAhead = this.#isNewServer && recordsOf(progress.saved?.identity ?? {}).ahead !== undefined;
    return isAhead ? resumingOn(null, progress) : progress;
  }

  #identity(seed: OffsetSeed, offset: Offset | null): SourceIdentity {
    const { historyMark = '', ...others } = recordsOf(offset?.identity ?? {});
    return withRecords(withoutRecords(seed.identity), {
      ...(checkpointsOf(this.#config) && others),
      ...(this.#config.history && { historyMark }),
      ...(this.#isNewServer && { ahead: undefined }),
    });
  }
}

function isSameInLog(a: Offset | null, b: Offset | null): boolean {
  const [first, second] = [a && inLog(a), b && inLog(b)];
  return (
    first?.watermark === second?.watermark && first?.completed.at(-1)?.last === second?.completed.at(-1)?.last
  );
}
