/** How a text is stored. The kind is the low two bits of its length prefix. */
const KIND = { ascii: 0, utf16: 1, uuid: 2, binary: 3 } as const;
const UUID = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
/** A `binary(16)` value as MySQL prints it. */
const BINARY = /^0x[0-9a-f]{32}$/;
const DIGITS = Buffer.from('0123456789abcdef');
/** A UUID's text is built here. Each byte has its place between the hyphens. */
const UUID_TEXT = Buffer.alloc(36, '-');
const UUID_PLACES = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];

/** Whether `identifier` stores the text in 16 bytes. */
export function isCompact(text: string): boolean {
  return UUID.test(text) || BINARY.test(text);
}

/** Appends numbers and texts to a buffer that grows. */
export class ByteWriter {
  length = 0;
  #buffer = Buffer.allocUnsafe(2_048);

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.length);
  }

  /** A safe integer that is not negative, seven bits to a byte. */
  varint(value: number): void {
    this.#reserve(8);
    let rest = value;
    for (; rest >= 128; rest = Math.floor(rest / 128)) this.#buffer[this.length++] = (rest % 128) + 128;
    this.#buffer[this.length++] = rest;
  }

  uint32(value: number): void {
    this.#reserve(4);
    this.length = this.#buffer.writeUInt32BE(value, this.length);
  }

  /** Replaces a byte that was written. */
  set(at: number, byte: number): void {
    this.#buffer[at] = byte;
  }

  /** 32 hexadecimal digits, with or without hyphens. */
  block(text: string): void {
    this.#reserve(16);
    this.length += this.#buffer.write(text.replaceAll('-', ''), this.length, 'hex');
  }

  /** Like `text`, but a UUID takes 16 bytes instead of 36. */
  identifier(text: string): void {
    if (text.length === 36 && UUID.test(text)) this.#encoded(KIND.uuid, text.replaceAll('-', ''), 16, 'hex');
    else if (text.length === 34 && BINARY.test(text)) this.#encoded(KIND.binary, text.slice(2), 16, 'hex');
    else this.text(text);
  }

  /** UTF-16 is the fallback because it preserves unpaired surrogates. */
  text(text: string): void {
    const start = this.length;
    this.varint(text.length * 4 + KIND.ascii);
    this.#reserve(text.length);
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      if (code > 127) {
        this.length = start;
        this.#encoded(KIND.utf16, text, text.length * 2, 'utf16le');
        return;
      }
      this.#buffer[this.length++] = code;
    }
  }

  #encoded(kind: number, text: string, bytes: number, encoding: BufferEncoding): void {
    this.varint(bytes * 4 + kind);
    this.#reserve(bytes);
    this.length += this.#buffer.write(text, this.length, encoding);
  }

  #reserve(bytes: number): void {
    if (this.length + bytes <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafe(2 * (this.length + bytes));
    this.#buffer.copy(larger, 0, 0, this.length);
    this.#buffer = larger;
  }
}

/** Reads what a `ByteWriter` wrote. */
export class ByteReader {
  readonly #buffer: Buffer;
  #at = 0;

  constructor(buffer: Buffer) {
    this.#buffer = buffer;
  }

  get isDone(): boolean {
    return this.#at >= this.#buffer.length;
  }

  byte(): number {
    // `readUInt8` is slower, and throws beyond the end.
    return this.#buffer[this.#at++] ?? this.#buffer.readUInt8(this.#at);
  }

  varint(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.byte();
      value += (byte & 127) * scale;
      if (byte < 128) return value;
    }
  }

  uint32(): number {
    this.#at += 4;
    return this.#buffer.readUInt32BE(this.#at - 4);
  }

  text(): string {
    const prefix = this.varint();
    const kind = prefix % 4;
    const from = this.#at;
    this.#at += (prefix - kind) / 4;
    if (kind === KIND.ascii) return this.#buffer.toString('latin1', from, this.#at);
    if (kind === KIND.utf16) return this.#buffer.toString('utf16le', from, this.#at);
    return kind === KIND.binary ? `0x${this.blockAt(from, false)}` : this.blockAt(from, true);
  }

  /** Returns the offset for `blockAt`. */
  skipBlock(): number {
    return (this.#at += 16) - 16;
  }

  blockAt(from: number, hasHyphens: boolean): string {
    if (!hasHyphens) return this.#buffer.toString('hex', from, from + 16);
    // Slices of the hexadecimal text would make a chain of strings, which its first reader has to copy.
    for (let index = 0; index < 16; index += 1) {
      const byte = this.#buffer[from + index] ?? 0;
      const at = UUID_PLACES[index] ?? 0;
      UUID_TEXT[at] = DIGITS[byte >> 4] ?? 0;
      UUID_TEXT[at + 1] = DIGITS[byte & 15] ?? 0;
    }
    return UUID_TEXT.toString('latin1');
  }
}
