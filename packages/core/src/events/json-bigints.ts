import { parseJsonNumbers } from './json-numbers.js';

/** An integer beyond the safe range has 16 digits or more. V8 skips through a text with this form, and is far slower with `\d{16}`. */
const LONG_NUMBER = new RegExp(String.raw`\d`.repeat(16));
const INTEGER = /^-?\d+$/;
/** A deeper value is left to the exact parser, which does not recurse. */
const SEARCHED_LEVELS = 100;
const LONG_STRING = 256;

/**
 * `JSON.parse`, except that an integer beyond the safe range becomes a bigint. A number with a fraction or an exponent stays a number.
 *
 * Every payload that is read passes through here, and the exact parser is several times slower. Ids in strings, long fractions and
 * times in microseconds have 16 digits too, so it runs only if the parsed value has a number that is large enough.
 *
 * @throws SyntaxError
 */
export function parseWithBigints(text: string): unknown {
  const value: unknown = JSON.parse(text);
  return (isMostlyString(text) || LONG_NUMBER.test(text)) && mayBeRounded(value, SEARCHED_LEVELS)
    ? parseJsonNumbers(text, numberOf)
    : value;
}

/** What was parsed from the text, with each bigint as the string of its digits. */
export function withoutBigints(value: unknown, text: string | null): unknown {
  if (!LONG_NUMBER.test(text ?? '')) return value;
  return JSON.parse(
    JSON.stringify(value, (_, found: unknown) => (typeof found === 'bigint' ? String(found) : found)),
  );
}

/**
 * A guess from the text's middle, on which only the speed depends. A payload such as a document or an attachment has few values, and
 * to search its text for digits would add a quarter to the time of the parse.
 */
function isMostlyString(text: string): boolean {
  const middle = text.length >> 1;
  return middle > LONG_STRING && text.indexOf('"', middle) > middle + LONG_STRING;
}

function numberOf(token: string): number | bigint {
  const number = Number(token);
  return INTEGER.test(token) && !Number.isSafeInteger(number) ? BigInt(token) : number;
}

function mayBeRounded(value: unknown, levels: number): boolean {
  if (typeof value === 'number') return Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return typeof value === 'object' && value !== null && (levels === 0 || hasRounded(value, levels - 1));
}

/** Plain loops, because `Object.values` or a callback would double the time. */
function hasRounded(members: object, levels: number): boolean {
  if (Array.isArray(members)) {
    for (let at = members.length - 1; at >= 0; at -= 1) if (mayBeRounded(members[at], levels)) return true;
  } else {
    for (const name in members)
      if (mayBeRounded((members as Record<string, unknown>)[name], levels)) return true;
  }
  return false;
}
