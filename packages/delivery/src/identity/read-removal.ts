import type { Offset, OffsetStore, RegisteredPipeline } from '@strandline/core';
import { nextSave } from './being-saved.js';
import type { Readers } from './judge.js';

/**
 * Whether offsets have been saved since they were listed.
 *
 * @param waitUnless if given, it also waits for the next save of an idle owner
 */
export function removalReaders(
  store: OffsetStore,
  listed: readonly RegisteredPipeline[],
  waitUnless?: AbortSignal,
): Readers {
  const isSaved = async ({ pipeline, offset }: RegisteredPipeline): Promise<boolean> => {
    const load = (): Promise<Offset | null> => store.load(pipeline);
    const latest = await (waitUnless ? nextSave(load, offset, waitUnless) : load());
    return (
      latest !== null &&
      (['epoch', 'revision', 'savedAt'] as const).some((part) => latest[part] !== offset[part])
    );
  };
  return {
    async nameInUse() {
      const saved = await Promise.all(listed.map(isSaved));
      return listed[saved.indexOf(true)]?.pipeline ?? null;
    },
  };
}
