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

/** A size for messages: `512 B`, `3.4 MiB`. */
export function bytesText(size: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const unit = Math.max(
    0,
    units.findLastIndex((_, power) => size >= 1_024 ** power),
  );
  return `${unit === 0 ? String(size) : (size / 1_024 ** unit).toFixed(1)} ${units[unit] ?? ''}`;
}

/** A duration for messages, such as `0.8 s`, `4 min 10 s`, `3 h 5 min` or `7 d 0 h`. */
export function durationText(seconds: number): string {
  const rounded = Number(seconds.toFixed(1));
  if (rounded < 60) return `${String(rounded)} s`;
  const inUnits = (size: number, unit: string, restSize: number, restUnit: string): string =>
    `${String(Math.floor(rounded / size))} ${unit} ${String(Math.floor((rounded % size) / restSize))} ${restUnit}`;
  if (rounded < 3_600) return inUnits(60, 'min', 1, 's');
  return rounded < 86_400 ? inUnits(3_600, 'h', 60, 'min') : inUnits(86_400, 'd', 3_600, 'h');
}
