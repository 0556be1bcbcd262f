/** Consecutive events share one chunk of the socket, so its view is reused. */
let latest: Uint8Array | null = null;
let view: DataView = new DataView(new ArrayBuffer(0));

/**
 * A view of all the memory that holds `bytes`, which start at their `byteOffset`. A loop that reads four bytes at a time
 * through it is about three times as fast as one that indexes the buffer.
 */
export function viewAround(bytes: Uint8Array): DataView {
  if (bytes !== latest && bytes.buffer !== view.buffer) view = new DataView(bytes.buffer);
  latest = bytes;
  return view;
}

/** A copy of `bytes[from, to)`, for `hasBytesAt`. */
export function patternOf(bytes: Uint8Array, from = 0, to = bytes.length): DataView {
  return new DataView(new Uint8Array(bytes.subarray(from, to)).buffer);
}

/** For up to a few hundred bytes, a loop is faster than the native call of `Buffer.compare`. */
export function hasBytesAt(bytes: Uint8Array, at: number, pattern: DataView): boolean {
  const length = pattern.byteLength;
  if (at + length > bytes.length) return false;
  const around = viewAround(bytes);
  const start = bytes.byteOffset + at;
  let index = 0;
  for (; index + 4 <= length; index += 4)
    if (around.getInt32(start + index, true) !== pattern.getInt32(index, true)) return false;
  for (; index < length; index += 1) if (bytes[at + index] !== pattern.getUint8(index)) return false;
  return true;
}

/**
 * These three stand for Buffer's methods, which Node 20 looks up anew for each call, some forty times in a transaction.
 * Beyond the end they call the method, for its error.
 */
export function uint8At(bytes: Buffer, at: number): number {
  return bytes[at] ?? bytes.readUInt8(at);
}

export function uint16At(bytes: Buffer, at: number): number {
  const high = bytes[at + 1];
  return high === undefined ? bytes.readUInt16LE(at) : (bytes[at] ?? 0) | (high << 8);
}

export function uint32At(bytes: Buffer, at: number): number {
  const high = bytes[at + 3];
  if (high === undefined) return bytes.readUInt32LE(at);
  return ((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | (high << 24)) >>> 0;
}
