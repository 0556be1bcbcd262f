import { parseJsonNumbers } from '@strandline/core';
import { ExactNumber } from './document-value.js';

/** JSON has several spellings of one number. */
export class JsonNumber extends ExactNumber {
  /** `1.0` and `1e0` give `1`, so that they are one key. Any number that is not exactly a safe integer keeps its text. */
  get keyText(): string {
    const value = Number(this.text);
    const isInteger =
      Number.isSafeInteger(value) && significantDigits(this.text) === significantDigits(String(value));
    return isInteger ? String(value) : this.text;
  }
}

/** Parses JSON without rounding a number. Throws a `SyntaxError`. */
export function parseJson(text: string): unknown {
  return parseJsonNumbers(text, (token) => new JsonNumber(token));
}

function significantDigits(number: string): string {
  const [mantissa = ''] = number.split(/e/i, 1);
  return /[1-9](?:\d*[1-9])?/.exec(mantissa.replace('.', ''))?.[0] ?? '';
}
