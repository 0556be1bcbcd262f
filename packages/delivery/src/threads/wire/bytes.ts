/** The encodings of a string: null, one byte per character, UTF-8 and UTF-16. */
const NONE = 0;
const LATIN = 1;
const UTF_8 = 2;
const UTF_16 = 3;

const LONE_SURROGATE = /\p{Surrogate}/u;
/** Strings up to this length are copied in a loop, which is cheaper than a native call. */
const SHORT_STRING = 32;
/** A buffer that has grown beyond this for a large event is replaced after use. */
const MAX_RETAINED_BYTES = 1_048_576;

/** Appends numbers and strings to a reused buffer, and returns copies that can be transferred to another thread. */
export class ByteWriter {
  #buffer: Buffer;
  #length = 0;

  constructor(size = 65_536) {
    this.#buffer = allocate(size);
  }

  get length(): number {
    return this.#length;
  }

  byte(value: number): void {
    this.#ensureCapacity(1);
    this.#buffer[this.#length] = value;
    this.#length += 1;
  }

  uint32(value: number): void {
    this.#ensureCapacity(4);
    this.#length = this.#buffer.writeUInt32LE(value, this.#length);
  }

  number(value: number): void {
    this.#ensureCapacity(8);
    this.#length = this.#buffer.writeDoubleLE(value, this.#length);
  }

  /** Reserves space for a value that is known later, and returns its offset. */
  reserveUint32(): number {
    this.uint32(0);
    return this.#length - 4;
  }

  setUint32(offset: number, value: number): void {
    this.#buffer.writeUInt32LE(value, offset);
  }

  /** Every string round-trips exactly, including lone surrogates and NULs. */
  nullableString(value: string | null): void {
    if (value === null) {
      this.byte(NONE);
      return;
    }
    // A character takes three bytes of UTF-8 at most, and two of UTF-16.
    this.#ensureCapacity(5 + 3 * value.length);
    if (value.length > SHORT_STRING || !this.#writeShort(value)) this.#writeLong(value);
  }

  /** Returns the bytes written, and resets the writer. */
  take(): ArrayBuffer {
    const { buffer, byteOffset } = this.#buffer;
    const taken = buffer.slice(byteOffset, byteOffset + this.#length) as ArrayBuffer;
    this.#length = 0;
    if (this.#buffer.length > MAX_RETAINED_BYTES) this.#buffer = allocate(MAX_RETAINED_BYTES);
    return taken;
  }

  /** Returns false, and appends nothing, if a character needs more than one byte. */
  #writeShort(value: string): boolean {
    const at = this.#length + 5;
    for (let i = 0; i < value.length; i += 1) {
      const code = value.charCodeAt(i);
      if (code > 0xff) return false;
      this.#buffer[at + i] = code;
    }
    this.#writeHeader(LATIN, value.length);
    return true;
  }

  #writeLong(value: string): void {
    const at = this.#length + 5;
    const bytes = this.#buffer.write(value, at, 'utf8');
    // Equal lengths mean ASCII, which is faster to decode as single bytes.
    if (bytes === value.length) this.#writeHeader(LATIN, bytes);
    // UTF-8 cannot encode lone surrogates.
    else if (LONE_SURROGATE.test(value)) this.#writeHeader(UTF_16, this.#buffer.write(value, at, 'utf16le'));
    else this.#writeHeader(UTF_8, bytes);
  }

  #writeHeader(kind: number, bytes: number): void {
    this.#buffer[this.#length] = kind;
    this.#buffer.writeUInt32LE(bytes, this.#length + 1);
    this.#length += 5 + bytes;
  }

  #ensureCapacity(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#buffer.length) return;
    const larger = allocate(Math.max(needed, 2 * this.#buffer.length));
    this.#buffer.copy(larger, 0, 0, this.#length);
    this.#buffer = larger;
  }
}

/** Reads the values of a `ByteWriter` in the order in which they were written. */
export class ByteReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: ArrayBuffer) {
    this.#bytes = Buffer.from(bytes);
  }

  get atEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  byte(): number {
    const value = this.#bytes.readUInt8(this.#at);
    this.#at += 1;
    return value;
  }

  uint32(): number {
    const value = this.#bytes.readUInt32LE(this.#at);
    this.#at += 4;
    return value;
  }

  number(): number {
    const value = this.#bytes.readDoubleLE(this.#at);
    this.#at += 8;
    return value;
  }

  nullableString(): string | null {
    const kind = this.byte();
    if (kind === NONE) return null;
    const from = this.#at + 4;
    const to = from + this.uint32();
    this.#at = to;
    const encoding = kind === LATIN ? 'latin1' : kind === UTF_8 ? 'utf8' : 'utf16le';
    return this.#bytes.toString(encoding, from, to);
  }

  string(): string {
    return this.nullableString() ?? '';
  }

  skip(bytes: number): void {
    this.#at += bytes;
  }
}

/** Allocates separate memory, because small Buffers are otherwise slices of a shared pool. */
function allocate(size: number): Buffer {
  return Buffer.from(new ArrayBuffer(size));
}
