import { ownDatabaseOf } from '@strandline/mysql/setup';
import { deadLetters, type PipelineOptions } from 'strandline';

/** The options that the config of `strandline init` has or implies, besides the name, the stores, the source and the handler. A test compares them. */
export const GENERATED = {
  onUndeliverable: 'park',
  history: { retention: 7 * 24 * 3_600_000, payloads: false },
  onPartialReplay: 'refuse',
  onGap: 'repair',
  handlerTimeout: 60_000,
} as const;

const STORE_SCHEMA = 'strandline';

/** The argument of `deadLetters()` that `init` writes: the tables are on the source's server. */
export function generatedStore(url: string): Parameters<typeof deadLetters>[0] {
  if (url.startsWith('postgres')) return { postgres: { url }, schema: STORE_SCHEMA };
  return { mysql: { url }, schema: ownDatabaseOf(new URL(url).pathname.slice(1)) };
}

export function generatedOptions(url: string): typeof GENERATED & Pick<PipelineOptions, 'deadLetters'> {
  return { ...GENERATED, deadLetters: deadLetters(generatedStore(url)) };
}
