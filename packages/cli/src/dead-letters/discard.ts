import { shortKey } from '@strandline/pipeline';
import { written } from '../streams.js';
import type { Desk } from './at-desk.js';
import { confirm } from '../confirm.js';
import { nothingOf, type KeyOptions } from './skip.js';
import { countsLine } from './counts-line.js';
import { amount, json, printable } from '../text.js';

/** Gives up all letters of a key that wait or were skipped. */
export async function discard({ pipeline, letters, streams }: Desk, options: KeyOptions): Promise<void> {
  const { key, yes } = options;
  await confirm(
    `Discard all waiting and skipped dead letters of key ${printable(shortKey(key))}? This cannot be undone.`,
    yes,
    streams,
  );
  const discarded = await letters.discard(key);
  if (discarded === 0) throw nothingOf(key);
  const counts = await letters.counts();
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, counts, discarded })
      : `Discarded ${amount(discarded, 'dead letter')} of key ${printable(shortKey(key))}.\n${countsLine(pipeline, counts)}`,
  );
}
