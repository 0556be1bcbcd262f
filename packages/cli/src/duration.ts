import { millisecondsOf } from '@strandline/core';
import { InvalidArgumentError } from 'commander';

/** `10m` in milliseconds. A number without a unit is refused, because 10 could mean seconds as well as milliseconds. */
export function parseDuration(text: string): number {
  const milliseconds = /[a-z]/i.test(text) ? millisecondsOf(text) : NaN;
  if (Number.isNaN(milliseconds))
    throw new InvalidArgumentError('Use a number with ms, s, m, h or d, such as 10m.');
  return milliseconds;
}
