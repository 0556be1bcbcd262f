import { advise, strandline, type DeadLetterOverview } from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { abbreviatedPrefix, isSameKey, printablePrefix } from '../support/short-key.js';
import type { OperationsContext } from './context.js';

interface StoredKeys {
  query<T>(run: (overview: DeadLetterOverview, name: string) => Promise<T>): Promise<T[]>;
}

/** The key that `text` abbreviates; any other text as it is. Throws `PIPELINE_KEY_UNKNOWN`. */
export async function resolveKey(
  context: OperationsContext,
  deadLetters: StoredKeys | null,
  text: string,
): Promise<string> {
  const prefix = printablePrefix(text);
  if (prefix === null) return text;
  const matches = (key: string): boolean => key.startsWith(prefix) && isSameKey(key, text);
  for (const key of keysInMemory(context)) if (matches(key)) return key;
  const stored = await deadLetters?.query((overview, name) => overview.findKey(name, prefix, matches));
  const found = stored?.find((key) => key !== null);
  if (found !== undefined) return found;
  // Last, because a hold may be stored under the abbreviation itself.
  const { held } = await context.offsets.controls.load(context.name);
  const heldKey = held.find(({ key }) => matches(key))?.key;
  if (heldKey !== undefined) return heldKey;
  // A short key may have that form by chance.
  if (abbreviatedPrefix(text) === null) return text;
  throw new PipelineError(
    'PIPELINE_KEY_UNKNOWN',
    `No key with the abbreviation ${JSON.stringify(text)} has events in this process or in the dead-letter table.`,
    advise`Give the whole key. ${strandline('tail', '--json')} prints keys in full.`,
  );
}

function* keysInMemory({ runner, happenings }: OperationsContext): Generator<string> {
  for (const { executor } of runner.sessions()) {
    for (const { key } of executor.strands.values()) yield key;
    yield* executor.parked.keys();
  }
  // Key history also has the abbreviations under which keys were held.
  for (const key of happenings.keys()) if (abbreviatedPrefix(key) === null) yield key;
}
