import bytes from 'bytes';
import ms from 'ms';

type Amount<Unit extends string> = `${number}${Unit}` | `${number} ${Unit}`;

type LongTimeUnit = 'millisecond' | 'sec' | 'second' | 'min' | 'minute' | 'hour' | 'day' | 'week' | 'year';

/** Milliseconds, or a number with a unit: `'250ms'`, `'30s'`, `'5m'`, `'12h'`, `'7d'`, `'2 weeks'`. */
export type Duration =
  | number
  | Amount<'ms' | 's' | 'm' | 'h' | 'd' | 'w' | 'y' | LongTimeUnit | `${LongTimeUnit}s`>;

/** Bytes, or a number with a unit: `'512KB'`, `'64MB'`, `'1.5GiB'`. As in PostgreSQL, every unit is a power of 1,024. */
export type Size = number | Amount<'B' | 'kB' | `${'K' | 'M' | 'G' | 'T'}${'B' | 'iB'}`>;

/** `ms` ignores case, and would read `1M` as a minute where a month or a mebibyte was meant. */
const DURATION = /^\d*\.?\d+ *(?!M$)[a-zA-Z]*$/;
/** `bytes` ignores a unit that it does not know, and would read `64M` as 64 bytes. */
const SIZE = /^\d+(\.\d+)? *([kmgt]i?b|b)?$/i;

/** The milliseconds of a duration, or NaN if it is not one. Text without a unit, as in an environment variable, is milliseconds. */
export function millisecondsOf(duration: number | string): number {
  if (typeof duration !== 'string') return duration;
  const text = duration.trim();
  const parsed = DURATION.test(text) ? (ms(text as ms.StringValue) as number | undefined) : undefined;
  // Rounded to microseconds, because 1.1 * 1000 is not a whole number in floating point.
  return Number((parsed ?? NaN).toFixed(3));
}

/** Like `millisecondsOf`, for an argument that no schema checks. Throws a `RangeError` that names it. */
export function requireDuration(duration: Duration, name: string): number {
  const milliseconds = millisecondsOf(duration);
  if (!Number.isNaN(milliseconds)) return milliseconds;
  throw new RangeError(`${name} must be a number of milliseconds or a duration such as '30s', '5m' or '7d'.`);
}

/** The bytes of a size, or NaN if it is not one. Text without a unit is bytes. */
export function bytesOf(size: number | string): number {
  if (typeof size !== 'string') return size;
  const text = size.trim();
  return SIZE.test(text) ? (bytes.parse(text.replace(/i/i, '')) ?? NaN) : NaN;
}
