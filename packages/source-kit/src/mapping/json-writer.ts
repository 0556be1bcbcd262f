import { CYCLE, ExactNumber, TOO_LARGE, Unreadable } from './document-value.js';

/**
 * Writes a value as JSON, and repeats whatever it shares.
 *
 * @param characters about the longest result. A few aliases can otherwise stand for more than the heap holds.
 * @throws Unreadable, or a RangeError if the value is too deep for the stack
 */
export function writeJson(value: unknown, characters: number): string {
  let left = characters;
  const replacer = (name: string, found: unknown): unknown => {
    if (found instanceof Unreadable) throw found;
    const text = found instanceof ExactNumber ? found.text : found;
    left -= name.length + (typeof text === 'string' ? text.length : 1);
    if (left < 0) throw TOO_LARGE;
    if (found instanceof ExactNumber) return JSON.rawJSON(found.text);
    return Object.is(found, -0) ? JSON.rawJSON('-0.0') : (found ?? null);
  };
  try {
    return JSON.stringify(value, replacer);
  } catch (error) {
    throw (error as Error).name === 'TypeError' ? CYCLE : error;
  }
}
