import {
  isSameKey,
  printablePrefix,
  type OperationsContext,
  type PipelineConfig,
} from '@strandline/delivery';

/** The key in the history that `text` abbreviates; null if there is none. The index needs whole keys, so this reads the entries. */
export async function findRecordedKey(
  { runner, signal }: OperationsContext,
  { history }: PipelineConfig,
  text: string,
): Promise<string | null> {
  const prefix = printablePrefix(text);
  if (prefix === null || history === undefined) return null;
  for (const name of await runner.storedNames())
    for (const { id: span } of (await history.store.state(name))?.spans ?? [])
      for await (const page of history.store.read(name, { span, content: false })) {
        signal.throwIfAborted();
        const found = page.find(({ key }) => key.startsWith(prefix) && isSameKey(key, text));
        if (found !== undefined) return found.key;
      }
  return null;
}
