import type { DeadLetterState } from '@strandline/core';
import { shortKey } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, printable } from '../../output/text.js';
import { countsLine } from './letter-record.js';
import { filterOf, type DeadLetterContext, type FilterOptions } from './options.js';

export interface RetryFlags extends PipelineFlags, FilterOptions {
  readonly state?: Extract<DeadLetterState, 'waiting' | 'skipped'>;
  readonly yes?: true;
}

const MAX_LISTED_KEYS = 10;

/** Whether the retry has no filter other than the state. */
export function isEverything(options: RetryFlags): boolean {
  return Object.keys(filterOf(options)).length === 0;
}

export async function retry(
  { pipeline, client, streams, explain }: DeadLetterContext,
  options: RetryFlags,
): Promise<void> {
  const { state, yes } = options;
  if (isEverything(options)) {
    const question = `Retry all dead letters? ${countsLine(pipeline, await client.counts()).trimEnd()}.`;
    await confirm(question, yes, streams);
  }
  const before = options.key === undefined ? undefined : await client.waitingKeys([options.key]);
  const released = await client.retry({ ...filterOf(options), ...(state === undefined ? {} : { state }) });
  const keys = released.map((key) => shortKey(key));
  const counts = await client.counts();
  // A key that has overflowed was released already. Its hold or backoff continues, so the output says what it waits for.
  const overflowed = (before ?? []).filter(
    ({ reason, releaseAt }) => reason === 'overflow' && releaseAt !== null,
  );
  const answers = options.json === true ? '' : await explain(overflowed.map(({ key }) => key));
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, counts, released: keys })
      : `${amount(keys.length, 'key')} released${named(keys)}\n${answers}${countsLine(pipeline, counts)}`,
  );
}

function named(keys: readonly string[]): string {
  if (keys.length === 0) return '';
  const more = keys.length > MAX_LISTED_KEYS ? `, and ${String(keys.length - MAX_LISTED_KEYS)} more` : '';
  return `: ${keys.slice(0, MAX_LISTED_KEYS).map(printable).join(', ')}${more}`;
}
