import { viewAround } from './bytes.js';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const EACH_BYTE = 0x0101_0101;
/** A shorter string does not repay the search for its view. */
const WORDS_FROM = 16;

/** Bytes. Most documents fit. A larger one gets a buffer of its own, which is not kept. */
const CAPACITY = 16 * 1024;

/**
 * Collects the text of one JSON document as UTF-8 and decodes it once. A string for each member would allocate five times
 * the size of a small document.
 */
export class JsonOutput {
  readonly #initial = Buffer.allocUnsafeSlow(CAPACITY);
  #bytes = this.#initial;
  #view = new DataView(this.#initial.buffer);
  #length = 0;

  /** Appends text that has only ASCII characters. */
  ascii(text: string): void {
    const bytes = this.#reserve(text.length);
    for (let index = 0; index < text.length; index += 1) bytes[this.#length + index] = text.charCodeAt(index);
    this.#length += text.length;
  }

  /** Appends UTF-8 text as a JSON string, with the escapes of `JSON.stringify`. */
  string(source: Buffer, start: number, end: number): void {
    this.ascii('"');
    let at = this.#copyPlain(source, start, end);
    while (at < end) {
      this.ascii(JSON.stringify(String.fromCharCode(source[at] ?? 0)).slice(1, -1));
      at = this.#copyPlain(source, at + 1, end);
    }
    this.ascii('"');
  }

  toString(): string {
    return this.#bytes.toString('utf8', 0, this.#length);
  }

  /** Begins the next document. */
  clear(): void {
    if (this.#bytes !== this.#initial) this.#use(this.#initial);
    this.#length = 0;
  }

  /** Returns the offset of the first byte that needs an escape, or `end`. */
  #copyPlain(source: Buffer, start: number, end: number): number {
    const bytes = this.#reserve(end - start);
    const shift = this.#length - start;
    let at = end - start < WORDS_FROM ? start : this.#copyPlainWords(source, start, end);
    for (; at < end; at += 1) {
      const byte = source[at] ?? 0;
      if (byte < SPACE || byte === QUOTE || byte === BACKSLASH) break;
      bytes[at + shift] = byte;
    }
    this.#length = at + shift;
    return at;
  }

  /** Copies four bytes at a time while none needs an escape. Returns the offset of the first byte that it has left. */
  #copyPlainWords(source: Buffer, start: number, end: number): number {
    const from = viewAround(source);
    const { byteOffset } = source;
    const to = this.#view;
    const shift = this.#length - start;
    let at = start;
    for (; at + 4 <= end; at += 4) {
      const word = from.getInt32(byteOffset + at, true);
      if (needsEscape(word)) break;
      to.setInt32(at + shift, word, true);
    }
    return at;
  }

  #reserve(count: number): Buffer {
    const needed = this.#length + count;
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.ceil(needed * 1.5));
      this.#bytes.copy(larger, 0, 0, this.#length);
      this.#use(larger);
    }
    return this.#bytes;
  }

  #use(bytes: Buffer<ArrayBuffer>): void {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}

/**
 * Whether one of four bytes is a control character, a quote or a backslash. Subtracting n from each byte sets the high bit
 * of one that is below n, and XOR turns a wanted byte into 0, which is below 1. Bytes whose high bit was set are masked out.
 */
function needsEscape(word: number): boolean {
  const borrows =
    (word - SPACE * EACH_BYTE) |
    ((word ^ (QUOTE * EACH_BYTE)) - EACH_BYTE) |
    ((word ^ (BACKSLASH * EACH_BYTE)) - EACH_BYTE);
  return (borrows & ~word & (EACH_BYTE << 7)) !== 0;
}
