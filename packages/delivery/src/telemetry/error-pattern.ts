import { cutChain, withoutCredentials } from '@strandline/core';

/** Characters of a message that are compared. */
const COMPARED_LENGTH = 200;
/** Characters that are searched for identifiers, which shrink when they are masked. */
const SEARCHED_LENGTH = 2_000;
/** A longer word is data, such as the part of a huge key that a stored message still has. */
const MAX_WORD_LENGTH = 100;
/** A key or id of this length is masked even inside a word. */
const DISTINCTIVE_LENGTH = 8;

/** A status code such as "HTTP 503" or "503 Service Unavailable": errors with different ones have different causes. */
const STATUS = String.raw`(?<=\b(?:HTTP|[Ss]tatus|[Cc]ode|[Ee]rror|answered|returned|responded)(?: with)?\W{1,3})[1-5]\d\d\b|^[1-5]\d\d(?= [A-Z]|$)`;
const WORD = String.raw`[\p{L}\p{N}_]+(?:[-.@][\p{L}\p{N}_]+)*`;
const TOKENS = new RegExp(`(${STATUS})|${WORD}`, 'gu');
const LETTER_OR_DIGIT = /[\p{L}\p{N}]/u;
const MASK = '*';

/**
 * The first line of an error message with `*` in place of whatever varies between events: the given identifiers, e-mail
 * addresses, and words that contain a digit. Errors with the same name, code and pattern count as identical.
 */
export function errorPattern(message: string, identifiers: readonly unknown[]): string {
  const masked = identifiers.reduce<string>(maskIdentifier, message);
  const line = withoutCredentials(cutChain(masked, SEARCHED_LENGTH));
  const pattern = line.replaceAll(TOKENS, (word, status: string | undefined) =>
    status === undefined && (word.length > MAX_WORD_LENGTH || /[\d@]/.test(word)) ? MASK : word,
  );
  // "order-*" (a masked key) and "*" (a word with a digit) can stand for the same text.
  return cutChain(pattern.replaceAll(/[^\s"'/:=(),;*]*\*[^\s"'/:=(),;]*/g, MASK), COMPARED_LENGTH);
}

function maskIdentifier(message: string, identifier: unknown): string {
  // Numbers are masked as words, which spares a status code that happens to equal the key.
  if (typeof identifier !== 'string' || /^\d*$/.test(identifier)) return message;
  return message.replaceAll(identifier, (found, at: number) => {
    const neighbours = message.charAt(at - 1) + message.charAt(at + found.length);
    return found.length < DISTINCTIVE_LENGTH && LETTER_OR_DIGIT.test(neighbours) ? found : MASK;
  });
}
