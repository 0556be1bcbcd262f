import type { Pipeline } from '@strandline/pipeline';

/** The key that `--key` means: an abbreviation is resolved. An older copy of the packages, which a config may bring, cannot. */
export async function withWholeKey<T extends { readonly key?: string }>(
  pipeline: Partial<Pipeline>,
  options: T,
): Promise<T> {
  const key = options.key === undefined ? undefined : await pipeline.resolveKey?.(options.key);
  return key === undefined ? options : { ...options, key };
}
