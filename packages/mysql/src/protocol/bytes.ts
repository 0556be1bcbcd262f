/** For up to a few hundred bytes, a loop is faster than the native call of `Buffer.compare`. */
export function hasBytesAt(buffer: Buffer, at: number, expected: Uint8Array): boolean {
  for (let index = 0; index < expected.length; index += 1)
    if (buffer[at + index] !== expected[index]) return false;
  return true;
}
