import type { Offset } from '@strandline/core';
import { PIPELINE } from './oracle.js';
import type { World } from './world.js';

interface Expected {
  readonly watermark: string;
  readonly mustApply: boolean;
  /** The count of faults. A further one withdraws the expectation. */
  readonly faults: number;
}

/** Checks that a move of the offset applies exactly once, by where the next start is told to resume. */
export class Moves {
  readonly #world: World;
  #expected: Expected | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** Any command or repair has replaced the offset. */
  replaced(): void {
    this.#expected = null;
  }

  /** An operator's command has succeeded, and the offset store has not gone back since it began. */
  made(watermark: string): void {
    this.#expected = { watermark, mustApply: true, faults: this.#world.faults.count };
  }

  /**
   * The offset store was restored, and the SQL store has lost nothing since the backup.
   *
   * @param lost the offset just before the restore
   */
  restored(lost: Offset | undefined): void {
    const { offsets, store, faults } = this.#world;
    const [saved, checkpoint] = [offsets.saved(PIPELINE), store.letters.checkpoint(PIPELINE)];
    if (saved?.revision !== 0 || (lost?.revision ?? 0) === 0) return;
    if (checkpoint?.watermark !== lost?.watermark || lost?.watermark === saved.watermark) return;
    // A repair that has followed the move ends at the same position.
    if (lost?.watermark.includes(`"${saved.watermark}"`) === true) return;
    this.#expected = { watermark: saved.watermark, mustApply: false, faults: faults.count };
  }

  /** A start begins to load its offset. Returns a function that takes the result. */
  loading(): (watermark: string) => void {
    const [{ faults, oracle }, expected] = [this.#world, this.#expected];
    return (watermark) => {
      if (expected !== this.#expected) return;
      this.#expected = null;
      if (expected?.faults !== faults.count || expected.mustApply === (watermark === expected.watermark))
        return;
      oracle.broken(
        expected.mustApply ? 'a move of the offset is ignored' : 'a move of the offset applies twice',
        `the move was to ${expected.watermark}, and a start resumes at ${watermark}`,
      );
    };
  }
}
