import type { ByteReader, ByteWriter } from './bytes.js';

/*
 * A text as its differences from a similar one, the base. A MySQL position has about 170 characters, and only a few
 * counters in it change between events. Each step copies some characters of the base, then replaces the rest of the field
 * that differs. Fields end at a separator, so the two texts stay aligned when a counter gains a digit.
 */

/** The code units of the text that was last loaded. Reading a concatenated string with `charCodeAt` is several times slower. */
class Units {
  #text = '';
  #bytes = Buffer.alloc(0);
  #units = new Uint16Array(0);

  /** The array may be longer than the text. Its elements are only compared, so their byte order does not matter. */
  of(text: string): Uint16Array {
    if (text.length > this.#units.length) {
      this.#units = new Uint16Array(2 * text.length);
      this.#bytes = Buffer.from(this.#units.buffer);
    }
    this.#bytes.write(text, 'utf16le');
    this.#text = text;
    return this.#units;
  }

  /** Like `of`, for a text that seldom changes. */
  cached(text: string): Uint16Array {
    return text === this.#text ? this.#units : this.of(text);
  }
}

const TEXT = new Units();
const BASE = new Units();

export function writeDelta(out: ByteWriter, text: string, base: string): void {
  const units = TEXT.of(text);
  const baseUnits = BASE.cached(base);
  for (let at = 0, inBase = 0; at < text.length;) {
    const most = Math.min(text.length - at, base.length - inBase);
    let copied = 0;
    while (copied < most && units[at + copied] === baseUnits[inBase + copied]) copied += 1;
    const from = at + copied;
    const baseEnd = fieldEnd(base, inBase + copied);
    // If the two texts are at different separators, the step would otherwise make no progress.
    at = Math.max(fieldEnd(text, from), baseEnd === inBase ? at + 1 : 0);
    inBase = baseEnd;
    out.varint(copied);
    out.text(text, from, at);
  }
}

/** Reads to the end of the input. */
export function readDelta(input: ByteReader, base: string): string {
  let text = '';
  for (let inBase = 0; !input.isDone;) {
    const copied = input.varint();
    text += base.slice(inBase, inBase + copied) + input.text();
    inBase = fieldEnd(base, inBase + copied);
  }
  return text;
}

function fieldEnd(text: string, from: number): number {
  let at = from;
  while (at < text.length && !isSeparator(text.charCodeAt(at))) at += 1;
  return at;
}

/** Line feed, comma, colon and semicolon. */
function isSeparator(code: number): boolean {
  return code === 10 || code === 44 || code === 58 || code === 59;
}
