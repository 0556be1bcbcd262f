import { advise, strandline } from '@strandline/core';
import { shortKey } from '@strandline/pipeline';
import { confirm } from '../../command-kit/confirm.js';
import { CliError } from '../../errors.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { written } from '../../output/streams.js';
import { amount, json, printable } from '../../output/text.js';
import { countsLine, letterSummary } from './letter-record.js';
import type { DeadLetterContext } from './options.js';

export interface KeyOptions extends PipelineFlags {
  readonly key: string;
  readonly yes?: true;
}

/** It has a key, a group or both. */
export interface DiscardOptions extends Partial<KeyOptions> {
  readonly group?: string;
}

export async function skip(
  { pipeline, client, streams }: DeadLetterContext,
  options: KeyOptions,
): Promise<void> {
  const { key, yes } = options;
  await confirm(
    `Skip the first waiting dead letter of key ${shortKey(key)}, and release the key?`,
    yes,
    streams,
  );
  const skipped = await client.skip(key);
  if (skipped === null) throw noDeadLetter(`key ${shortKey(key)}`);
  const counts = await client.counts();
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, counts, skipped: letterSummary(skipped) })
      : `Skipped dead letter ${skipped.id} (event ${printable(skipped.event.id)}) and released key ` +
          `${printable(shortKey(key))}.\n${countsLine(pipeline, counts)}`,
  );
}

function noDeadLetter(subject: string): CliError {
  return new CliError(
    'CLI_NOTHING_FOUND',
    `${subject.charAt(0).toUpperCase()}${subject.slice(1)} has no matching dead letter. Nothing was changed.`,
    advise`List the keys with ${strandline('dead-letters', 'list')}. Events that are still in memory are not dead letters yet; ${strandline('status')} shows those.`,
  );
}

export async function discard(
  { pipeline, client, streams }: DeadLetterContext,
  options: DiscardOptions,
): Promise<void> {
  const { key, group, yes } = options;
  const subject = Object.entries({ group, key })
    .flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${printable(shortKey(name))}`))
    .join(' in ');
  await confirm(
    `Discard all waiting and skipped dead letters of ${subject}? This cannot be undone.`,
    yes,
    streams,
  );
  const discarded =
    (await (group === undefined ? client.discard(key ?? '') : client.discardGroup?.(group, key))) ?? 0;
  if (discarded === 0) throw noDeadLetter(subject);
  const counts = await client.counts();
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, counts, discarded })
      : `Discarded ${amount(discarded, 'dead letter')} of ${subject}.\n${countsLine(pipeline, counts)}`,
  );
}
