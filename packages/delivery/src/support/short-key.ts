import { createHash } from 'node:crypto';

/** Listings show keys of up to this many characters in full. */
const MAX_LISTED_LENGTH = 256;
const DIGEST_LENGTH = 16;
/** The maximum length of an abbreviation. A key of up to this length is never abbreviated. */
const ABBREVIATION_LENGTH = 64;
const PREFIX_LENGTH = ABBREVIATION_LENGTH - DIGEST_LENGTH - 1;
const ABBREVIATION = /^.{46,47}…[0-9a-f]{16}$/s;
/** The result of `printableKey`, whose beginning may be shorter. */
const PRINTABLE_FORM = /^.{0,47}…[0-9a-f]{16}$/s;
/** What does not survive a terminal, a clipboard or an argument list. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}\p{Cf}\p{Zl}\p{Zp}]/u;

/**
 * The key, or for one over `longest` characters its beginning, an ellipsis and 16 digits of its SHA-256. A key has the same
 * abbreviation everywhere, and commands accept it in place of the key.
 */
export function shortKey(key: string, longest: number = MAX_LISTED_LENGTH): string {
  if (key.length <= Math.max(longest, ABBREVIATION_LENGTH)) return key;
  return abbreviation(key, PREFIX_LENGTH);
}

/**
 * Like `shortKey`, but a key with an unprintable character is abbreviated too, before that character. No quoting could replace this:
 * `$'\n'` is not in every shell, and no argument can hold a NUL. A key that is abbreviated already gives the same result.
 */
export function printableKey(key: string): string {
  const short = shortKey(key);
  const end = short.search(UNPRINTABLE);
  if (end < 0) return short;
  return ABBREVIATION.test(short)
    ? short.slice(0, end) + short.slice(-DIGEST_LENGTH - 1)
    : abbreviation(key, Math.min(end, PREFIX_LENGTH));
}

function abbreviation(key: string, length: number): string {
  // Half a surrogate pair would not survive a terminal or a URL.
  const prefix = key.slice(0, length).replace(/[\ud800-\udbff]$/, '');
  return `${prefix}…${createHash('sha256').update(key).digest('hex').slice(0, DIGEST_LENGTH)}`;
}

/** Like `abbreviatedPrefix`, and also for a result of `printableKey`. */
export function printablePrefix(text: string): string | null {
  return PRINTABLE_FORM.test(text) ? text.slice(0, -DIGEST_LENGTH - 1) : null;
}

/** The beginning of the key that `text` abbreviates; null if `text` is not an abbreviation. */
export function abbreviatedPrefix(text: string): string | null {
  return ABBREVIATION.test(text) ? text.slice(0, -DIGEST_LENGTH - 1) : null;
}

/** The one form that a long key and its abbreviation have in common. */
export function canonicalKey(key: string): string {
  return shortKey(key, ABBREVIATION_LENGTH);
}

/** Whether two keys are equal, or one abbreviates the other. */
export function isSameKey(a: string, b: string): boolean {
  return a === b || canonicalKey(a) === canonicalKey(b) || printableKey(a) === b || a === printableKey(b);
}
