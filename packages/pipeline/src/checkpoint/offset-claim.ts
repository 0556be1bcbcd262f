import type { Offset, OffsetSeed, SourceIdentity } from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { MARK_FIELD } from '../history/spans.js';
import { ownFields, without } from './fields.js';
import { checkpointsOf, progressOf, requireProgress, type SavedProgress } from './progress.js';

/** Loads and claims the offset for a source that opens. The source sees where to resume, whichever store says so. */
export class OffsetClaim {
  /** As it was last loaded, and after a claim as it was claimed. */
  progress: SavedProgress = { saved: null, owner: null, offset: null, behind: null };
  readonly #config: PipelineConfig;
  #isOpen = false;

  constructor(config: PipelineConfig) {
    this.#config = config;
  }

  /** Whether a missing offset was lost, as opposed to never saved or reset. */
  readonly hasRun = (): boolean => this.progress.behind === 'offset store';

  readonly load = async (): Promise<Offset | null> => {
    const config = this.#config;
    // An open stream asks only whether another process has claimed, and must not depend on the SQL store for that.
    if (this.#isOpen) return config.offsets.load(storedAs(config));
    this.progress = await requireProgress(config);
    return this.progress.offset;
  };

  readonly claim = async (seed: OffsetSeed): Promise<Offset> => {
    const config = this.#config;
    const name = storedAs(config);
    const hasFields =
      config.partition === undefined && (config.history ?? checkpointsOf(config)) !== undefined;
    if (!hasFields) {
      const saved = await config.offsets.claim(name, { ...seed, identity: without(seed.identity) });
      this.progress = { saved, owner: null, offset: saved, behind: null };
      return saved;
    }
    const before = await requireProgress(config);
    // A claim replaces the identity and keeps the positions, so the fields that describe those must stay.
    const kept = { ...seed, identity: this.#identity(seed, before.saved ?? before.offset) };
    let saved = await config.offsets.claim(name, kept);
    // An offset store that has lost its epoch would be fenced by the SQL store.
    while (saved.epoch <= (before.owner?.epoch ?? 0)) saved = await config.offsets.claim(name, kept);
    const { owner, behind } = before;
    const resumed = checkpointsOf(config) === undefined ? saved : (progressOf(saved, owner).offset ?? saved);
    const offset = { ...resumed, identity: this.#identity(seed, resumed) };
    this.progress = { saved, owner, offset, behind };
    return offset;
  };

  /** To be called when the source has opened. */
  opened(): void {
    this.#isOpen = true;
  }

  #identity(seed: OffsetSeed, offset: Offset | null): SourceIdentity {
    const { [MARK_FIELD]: mark = '', ...others } = ownFields(offset?.identity ?? {});
    return {
      ...without(seed.identity),
      ...(checkpointsOf(this.#config) && others),
      ...(this.#config.history && { [MARK_FIELD]: mark }),
    };
  }
}
