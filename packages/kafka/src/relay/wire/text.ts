/** Up to this length, a loop in JavaScript is cheaper than a call to Buffer's native methods. */
const SHORT = 32;
/** A longer text is measured, because its upper bound would waste too much memory. */
const LONGEST_ESTIMATED = 1_024;
const LAST_ASCII = 0x7f;

/** An upper bound of a text's length in UTF-8, where a UTF-16 code unit takes at most three bytes. */
export function maxByteLength(text: string): number {
  return text.length <= LONGEST_ESTIMATED ? 3 * text.length : Buffer.byteLength(text);
}

/** Writes a text as UTF-8, and returns its length in bytes. The buffer must have room for `maxByteLength(text)`. */
export function writeText(into: Buffer, at: number, text: string): number {
  const { length } = text;
  if (length > SHORT) return into.write(text, at);
  for (let index = 0; index < length; index += 1) {
    const code = text.charCodeAt(index);
    if (code > LAST_ASCII) return into.write(text, at);
    into[at + index] = code;
  }
  return length;
}
