import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { hasBytesAt, patternOf, uint16At, uint32At, uint8At } from '../src/protocol/bytes.js';

/** Part of a larger buffer, as a value is in a chunk of the socket. */
function within(content: Uint8Array): Buffer {
  return Buffer.concat([Buffer.alloc(3), content, Buffer.alloc(8)]).subarray(3, 3 + content.length);
}

it.each([
  [1, uint8At],
  [2, uint16At],
  [4, uint32At],
])('reads %i bytes as Buffer does, and throws beyond the end', async (width, read) => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 12 }), fc.nat(12), (content, at) => {
      const bytes = within(content);
      if (at + width > bytes.length) expect(() => read(bytes, at)).toThrow(RangeError);
      else expect(read(bytes, at)).toBe(bytes.readUIntLE(at, width));
    }),
  );
});

it('finds a pattern only if every byte matches and lies within the buffer', () => {
  const bytes = within(Uint8Array.of(9, 1, 2, 3, 4, 5, 6, 7, 8, 0, 0));
  for (let length = 1; length < bytes.length; length += 1) {
    expect(hasBytesAt(bytes, 1, patternOf(bytes, 1, 1 + length))).toBe(true);
    expect(hasBytesAt(bytes.subarray(0, length), 1, patternOf(bytes, 1, 1 + length))).toBe(false);
    for (let index = 0; index < length; index += 1) {
      const other = patternOf(bytes, 1, 1 + length);
      other.setUint8(index, 0xff);
      expect(hasBytesAt(bytes, 1, other)).toBe(false);
    }
  }
});
