import type { Offset, OffsetStore } from '@strandline/core';

/** The name under which a pipeline or replay of the one environment in a store is saved, such as `orders/shop.3f9a1c0e.5d41402a`. */
export function offsetName(names: Iterable<string>, pipeline: string): string {
  const [name = pipeline, other] = [...names].filter((one) => one.split('/')[0] === pipeline);
  if (other !== undefined) throw new Error(`${pipeline} has several offsets: ${name}, ${other}.`);
  return name;
}

export async function offsetNameIn(store: OffsetStore, pipeline: string): Promise<string> {
  return offsetName(
    (await store.list()).map((one) => one.pipeline),
    pipeline,
  );
}

export async function savedOffset(store: OffsetStore, pipeline: string): Promise<Offset | null> {
  return store.load(await offsetNameIn(store, pipeline));
}
