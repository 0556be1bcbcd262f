const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;

/** Bytes. Most documents fit. A larger one gets a buffer of its own, which is not kept. */
const CAPACITY = 16 * 1024;

/**
 * Collects the text of one JSON document as UTF-8 and decodes it once. A string for each member would allocate five times
 * the size of a small document.
 */
export class JsonOutput {
  readonly #initial = Buffer.allocUnsafeSlow(CAPACITY);
  #bytes = this.#initial;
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
    this.#bytes = this.#initial;
    this.#length = 0;
  }

  /** Returns the offset of the first byte that needs an escape, or `end`. */
  #copyPlain(source: Buffer, start: number, end: number): number {
    const bytes = this.#reserve(end - start);
    const shift = this.#length - start;
    let at = start;
    for (; at < end; at += 1) {
      const byte = source[at] ?? 0;
      if (byte < SPACE || byte === QUOTE || byte === BACKSLASH) break;
      bytes[at + shift] = byte;
    }
    this.#length = at + shift;
    return at;
  }

  #reserve(count: number): Buffer {
    const needed = this.#length + count;
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.ceil(needed * 1.5));
      this.#bytes.copy(larger, 0, 0, this.#length);
      this.#bytes = larger;
    }
    return this.#bytes;
  }
}
