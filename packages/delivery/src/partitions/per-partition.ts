import { setMaxListeners } from 'node:events';
export function partitionNumbers(count: number): number[] {
  return Array.from({ length: count }, (_, partition) => partition);
}

export function mapValues<T, U>(map: ReadonlyMap<number, T>, of: (value: T) => U): ReadonlyMap<number, U> {
  return new Map([...map].map(([partition, value]) => [partition, of(value)]));
}

export async function queryAll<T>(
  count: number,
  query: (partition: number) => Promise<T>,
): Promise<Map<number, T>> {
  return new Map((await Promise.all(partitionNumbers(count).map(query))).entries());
}

/** Opens something for each partition. If one fails, closes the others and throws its error. */
export async function openAll<T>(
  partitions: readonly number[],
  signal: AbortSignal,
  open: (partition: number) => Promise<T>,
  close: (opened: T) => Promise<void>,
): Promise<ReadonlyMap<number, T>> {
  // Each partition listens, and Node takes more than ten listeners for a leak.
  setMaxListeners(Infinity, signal);
  const all = await Promise.allSettled(
    partitions.map(async (number) => [number, await open(number)] as const),
  );
  const opened = new Map(all.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])));
  const failed = all.find((one) => one.status === 'rejected');
  if (failed === undefined) return opened;
  await Promise.all([...opened.values()].map(close));
  throw failed.reason;
}
