/** Reads the primitive types of Kafka's protocol and record format. */
export class Bytes {
  constructor(
    readonly buffer: Buffer,
    public at = 0,
  ) {}

  get left(): number {
    return this.buffer.length - this.at;
  }

  int8(): number {
    const value = this.buffer.readInt8(this.at);
    this.at += 1;
    return value;
  }

  int16(): number {
    const value = this.buffer.readInt16BE(this.at);
    this.at += 2;
    return value;
  }

  int32(): number {
    const value = this.buffer.readInt32BE(this.at);
    this.at += 4;
    return value;
  }

  uint32(): number {
    const value = this.buffer.readUInt32BE(this.at);
    this.at += 4;
    return value;
  }

  /** Offsets, timestamps and producer ids stay far below 2^53. */
  int64(): number {
    const high = this.buffer.readInt32BE(this.at);
    const low = this.buffer.readUInt32BE(this.at + 4);
    this.at += 8;
    return high * 0x1_0000_0000 + low;
  }

  uuid(): string {
    const hex = this.slice(16).toString('hex');
    return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
  }

  unsignedVarint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 10; i += 1) {
      const byte = this.buffer.readUInt8(this.at);
      this.at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 128;
    }
    throw new RangeError('a varint is longer than ten bytes');
  }

  /** A zigzag-encoded integer of up to 53 bits. */
  varint(): number {
    const value = this.unsignedVarint();
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
  }

  /** Returns a view of the buffer, not a copy. */
  slice(length: number): Buffer {
    if (length < 0 || length > this.left) throw new RangeError('a length field exceeds the remaining data');
    const part = this.buffer.subarray(this.at, this.at + length);
    this.at += length;
    return part;
  }

  /** Compact types store the length plus one, and 0 for null. Returns -1 for null. */
  compactLength(): number {
    return this.unsignedVarint() - 1;
  }

  compactArray<T>(item: () => T): T[] {
    const items: T[] = [];
    for (let left = this.compactLength(); left > 0; left -= 1) items.push(item());
    return items;
  }

  skipTaggedFields(): void {
    for (let left = this.unsignedVarint(); left > 0; left -= 1) {
      this.unsignedVarint();
      this.slice(this.unsignedVarint());
    }
  }
}
