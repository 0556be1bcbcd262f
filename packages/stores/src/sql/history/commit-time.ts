const CANONICAL = /^.{10}T.{8}\.\d{6}Z$/;

/** Consecutive events mostly share their second, and parsing it costs more than the rest of an entry. */
let parsed = { second: 'none', micros: NaN };

/** Microseconds since 1970. NaN unless the text has the form `2026-01-31T12:00:00.000000Z`. */
export function microsOf(time: string): number {
  if (!CANONICAL.test(time)) return NaN;
  // `startsWith` compares character by character, which shows in profiles.
  const second = time.slice(0, 19);
  if (second !== parsed.second) parsed = { second, micros: Date.parse(`${second}Z`) * 1_000 };
  let fraction = 0;
  for (let at = 20; at < 26; at += 1) fraction = 10 * fraction + time.charCodeAt(at) - 48;
  return parsed.micros + fraction;
}

/** Neighbouring entries mostly share their second, and formatting a date is a tenth of the cost of `verify`. */
let formatted = { second: NaN, text: '' };

export function timeOf(micros: number): string {
  const rest = ((micros % 1_000_000) + 1_000_000) % 1_000_000;
  const second = (micros - rest) / 1_000_000;
  if (second !== formatted.second)
    formatted = { second, text: new Date(second * 1_000).toISOString().slice(0, -4) };
  return `${formatted.text}${String(rest).padStart(6, '0')}Z`;
}

/** One microsecond later. */
export function justAfter(time: string): string {
  const micros = microsOf(time);
  return Number.isSafeInteger(micros) ? timeOf(micros + 1) : time;
}
