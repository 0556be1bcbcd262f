import { asReader } from '@strandline/test-kit';
import type { DeadLettersOptions } from 'strandline';

/**
 * The default SQL store with short timeouts. An owner that is paused inside a transaction keeps its lock in the store for up to three
 * times `statementTimeout`, and no other process can take over meanwhile.
 */
export function impatientStore(outboxUrl: string): DeadLettersOptions {
  const url = asReader(outboxUrl);
  const place = url.startsWith('postgres')
    ? { postgres: { url }, schema: 'strandline' }
    : { mysql: { url }, schema: `strandline_${new URL(url).pathname.slice(1)}` };
  return { ...place, connectTimeout: 1_000, statementTimeout: 2_000 };
}
