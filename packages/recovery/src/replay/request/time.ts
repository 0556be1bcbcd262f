export interface ParsedTime {
  /** In the format of commit times: ISO 8601 UTC with six fractional digits, so that strings compare as times. */
  readonly instant: string;
  /** The zone that the text names, or else this process's. */
  readonly zone: string;
  /** The instant in that zone, such as `2026-12-18 10:00:00 +01:00`. */
  readonly local: string;
  /** The text counts back from now, so it means another instant each time. */
  readonly relative: boolean;
}

/** Why a text in the form of a time is invalid, as a predicate that completes a sentence about the text. */
export interface TimeProblem {
  readonly problem: string;
}

export const TIME_EXAMPLES = '7d, 2h ago, 2026-12-18, 2026-12-18 10:00 or 2026-12-18T10:00:00Z';

const ABSOLUTE =
  /^(\d{4})-(\d\d?)-(\d\d?)(?:[T ](\d\d?):(\d\d)(?::(\d\d))?(?:\.(\d+))?)? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/i;
const RELATIVE = /^((?:\d{1,9}(?:\.\d{1,9})? ?[A-Za-z]+ ?)+?)(?: ago)?$/;

const MINUTE = 60_000;
/** A capital M could mean months, so units are lower case. */
const UNITS: readonly (readonly [RegExp, number])[] = [
  [/^(s|secs?|seconds?)$/, 1_000],
  [/^(m|mins?|minutes?)$/, MINUTE],
  [/^(h|hrs?|hours?)$/, 60 * MINUTE],
  [/^(d|days?)$/, 24 * 60 * MINUTE],
  [/^(w|weeks?)$/, 7 * 24 * 60 * MINUTE],
];

/**
 * Reads `7d`, `2h ago`, `2026-12-18`, `2026-12-18 10:00` and ISO 8601. Without a zone, this process's applies; a local
 * time that occurs twice means its first occurrence. Null for a text that does not have the form of a time.
 */
export function parseTime(text: string, now: number = Date.now()): ParsedTime | TimeProblem | null {
  const trimmed = text.trim().replaceAll(/\s+/g, ' ');
  const match = ABSOLUTE.exec(trimmed);
  return match === null ? relativeTime(trimmed, now) : absoluteTime(match);
}

/** Like `parseTime`, for a text that must be a time. */
export function requireTime(text: string): ParsedTime | TimeProblem {
  return parseTime(text) ?? { problem: `is not a time such as ${TIME_EXAMPLES}` };
}

function relativeTime(text: string, now: number): ParsedTime | TimeProblem | null {
  const [, terms] = RELATIVE.exec(text) ?? [];
  if (terms === undefined) return null;
  let time = now;
  for (const [, count, unit = ''] of terms.matchAll(/([\d.]+) ?([A-Za-z]+)/g)) {
    const length = UNITS.find(([pattern]) => pattern.test(unit))?.[1];
    if (length === undefined) return null;
    time -= Math.round(Number(count) * length);
  }
  if (time < 0) return { problem: 'is before 1970' };
  const date = new Date(time);
  return timeOf(date, date.toISOString().slice(20, 23), null, true);
}

function absoluteTime(match: RegExpExecArray): ParsedTime | TimeProblem {
  const [, year, month, day, hour = 0, minute = 0, second = 0, fraction = '', zone] = match;
  const date = `${year ?? ''}-${two(month)}-${two(day)}`;
  const clock = `${two(hour)}:${two(minute)}:${two(second)}`;
  // Date accepts February 30, and takes it for a day in March.
  if (new Date(`${date}T00:00:00Z`).getUTCDate() !== Number(day))
    return { problem: `is not a valid date: there is no ${date} (year-month-day)` };
  const wall = Date.parse(`${date}T${clock}Z`);
  if (Number.isNaN(wall)) return { problem: `is not a valid time: there is no ${clock}` };
  if (zone !== undefined) {
    const offset = offsetOf(zone);
    if (offset === null) return { problem: `is not a valid time: there is no zone ${zone}` };
    return timeOf(new Date(wall - offset * MINUTE), fraction, offset, false);
  }
  const local = new Date(`${date}T${clock}`);
  // Where the clocks skip midnight, a date alone means the first instant of that day.
  if (
    match[4] !== undefined &&
    local.getHours() * 60 + local.getMinutes() !== (Number(hour) % 24) * 60 + Number(minute)
  )
    return { problem: `does not exist in ${localZone()}: the clocks skipped it` };
  return timeOf(local, fraction, null, false);
}

/** Minutes east of UTC. */
function offsetOf(zone: string): number | null {
  const [, sign, hours = '0', minutes = '0'] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  if (Number(hours) > 23 || Number(minutes) > 59) return null;
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

/** @param given the offset that the text names; null for the local zone */
function timeOf(date: Date, fraction: string, given: number | null, relative: boolean): ParsedTime {
  const offset = given ?? -date.getTimezoneOffset();
  const suffix = `${offset < 0 ? '-' : '+'}${two(Math.floor(Math.abs(offset) / 60))}:${two(Math.abs(offset) % 60)}`;
  const wall = new Date(date.getTime() + offset * MINUTE).toISOString().slice(0, 19).replace('T', ' ');
  return {
    instant: `${date.toISOString().slice(0, 19)}.${fraction.slice(0, 6).padEnd(6, '0')}Z`,
    zone: given === null ? localZone() : `UTC${given === 0 ? '' : suffix}`,
    local: `${wall} ${suffix}`,
    relative,
  };
}

/** Intl has no name for a zone that TZ gives as a rule. */
function localZone(): string {
  const timeZone = new Intl.DateTimeFormat().resolvedOptions().timeZone as string | undefined;
  return timeZone ?? 'the local zone';
}

function two(value: string | number | undefined): string {
  return String(value).padStart(2, '0');
}
