import type { LetterCounts } from '@strandline/core';
import { amount } from '../text.js';

/** `orders: 10 dead letters waiting in 2 keys, 1 skipped event` */
export function countsLine(pipeline: string, { keys, waiting, skipped }: LetterCounts): string {
  return `${pipeline}: ${amount(waiting, 'dead letter')} waiting in ${amount(keys, 'key')}, ${amount(skipped, 'skipped event')}\n`;
}
