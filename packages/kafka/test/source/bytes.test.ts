import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Bytes } from '../../src/source/wire/bytes.js';

/** Encodes an unsigned varint: seven bits per byte, lowest first. */
function unsigned(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) | 0x80);
  return [...bytes, rest];
}

const reading = (...bytes: readonly number[]): Bytes => new Bytes(Buffer.from(bytes));

describe('the protocol reader', () => {
  it('reads 64-bit integers in the safe range', async () => {
    await fc.assert(
      fc.property(fc.maxSafeInteger(), (value) => {
        const buffer = Buffer.alloc(8);
        buffer.writeBigInt64BE(BigInt(value));
        expect(new Bytes(buffer).int64()).toBe(value);
      }),
    );
  });

  it('reads signed and unsigned varints', async () => {
    await fc.assert(
      fc.property(fc.nat(2 ** 31), fc.integer({ min: 0, max: 2 ** 21 }), (low, high) => {
        const value = high * 2 ** 31 + low;
        expect(reading(...unsigned(value)).unsignedVarint()).toBe(value);
        expect(reading(...unsigned(value)).varint()).toBe(value % 2 === 0 ? value / 2 : -(value + 1) / 2);
      }),
    );
  });

  it('rejects an unterminated varint', () => {
    expect(() => reading(...new Array<number>(11).fill(0x80)).unsignedVarint()).toThrow(RangeError);
    expect(() => reading(0x80).unsignedVarint()).toThrow(RangeError);
  });

  it('never reads past the end', () => {
    const bytes = reading(1, 2, 3);
    expect(() => bytes.slice(4)).toThrow(RangeError);
    expect(() => bytes.slice(-1)).toThrow(RangeError);
    expect(() => bytes.int64()).toThrow(RangeError);
    expect([...bytes.slice(3)]).toEqual([1, 2, 3]);
    expect(bytes.left).toBe(0);
    expect(() => bytes.int8()).toThrow(RangeError);
  });

  it('skips tagged fields by their lengths, not by their count', () => {
    // Two fields: tag 0 with three bytes, and tag 200 with none. The next value is 42.
    const bytes = reading(2, 0, 3, 9, 9, 9, ...unsigned(200), 0, 42);
    bytes.skipTaggedFields();
    expect(bytes.int8()).toBe(42);
  });

  it('reads compact arrays, including empty and null ones', () => {
    expect(
      reading(3, 7, 8).compactArray(function () {
        return 1;
      }),
    ).toEqual([1, 1]);
    expect(reading(0).compactArray(() => 1)).toEqual([]);
    expect(reading(1).compactArray(() => 1)).toEqual([]);
  });

  it('reads UUIDs', () => {
    const uuid = '01234567-89ab-cdef-0123-456789abcdef';
    expect(new Bytes(Buffer.from(uuid.replaceAll('-', ''), 'hex')).uuid()).toBe(uuid);
  });
});
