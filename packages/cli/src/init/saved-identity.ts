import { StrandlineError, type SourceIdentity } from '@strandline/core';
import type { ConnectionTarget, StorePlace } from '@strandline/source-kit/setup';

/** What a pipeline of this name has saved in the SQL store that `init` sets up. Null if nothing, or if this user cannot read it. */
export async function savedIdentity(
  { protocol, url }: ConnectionTarget,
  { schema }: StorePlace,
  name: string,
): Promise<SourceIdentity | null> {
  const { deadLetters } = await import('@strandline/stores/sql');
  let store: ReturnType<typeof deadLetters> | undefined;
  try {
    store = deadLetters({ [protocol]: { url }, ...(schema !== null && { schema }) });
    return (await store.checkpoints?.load(name))?.checkpoint?.identity ?? null;
  } catch (error) {
    // The start checks the name again.
    if (error instanceof StrandlineError) return null;
    throw error;
  } finally {
    await store?.close();
  }
}
