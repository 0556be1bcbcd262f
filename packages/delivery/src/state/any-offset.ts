import { partOf, type Offset, type OffsetStore } from '@strandline/core';

/** The offset of a pipeline or replay, or else that of its first partition. Null if it never ran. */
export async function loadAnyOffset(offsets: OffsetStore, name: string): Promise<Offset | null> {
  return (await offsets.load(name)) ?? offsets.load(partOf(name, 0));
}
