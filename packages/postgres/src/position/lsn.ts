/** A log sequence number: a byte offset in the write-ahead log. */
export type Lsn = bigint;

const BYTES = Array.from({ length: 256 }, (_, byte) => byte.toString(16).toUpperCase());
const PADDED_BYTES = BYTES.map((text) => text.padStart(2, '0'));
/** Splits an LSN without the bigints that a shift and a mask would allocate. */
const HALVES = new DataView(new ArrayBuffer(8));
const TEXT = /^([0-9A-Fa-f]{1,8})\/([0-9A-Fa-f]{1,8})$/;

/** Reads `16/B374D848`. The two halves are not zero-padded, so LSN text must never be compared as text. */
export function parseLsn(text: string): Lsn | null {
  const match = TEXT.exec(text);
  if (match === null) return null;
  const [, high = '', low = ''] = match;
  return (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`);
}

/** Formats an LSN as the server does. */
export function formatLsn(lsn: Lsn): string {
  HALVES.setBigUint64(0, lsn);
  return `${hex(HALVES.getUint32(0))}/${hex(HALVES.getUint32(4))}`;
}

/** `toString(16).toUpperCase()` takes several times as long, and each transaction may need two calls. */
function hex(value: number): string {
  return value <= 0xff ? (BYTES[value] ?? '') : hex(value >>> 8) + (PADDED_BYTES[value & 0xff] ?? '');
}

export function minLsn(a: Lsn, b: Lsn): Lsn {
  return a < b ? a : b;
}

export function maxLsn(a: Lsn, b: Lsn): Lsn {
  return a > b ? a : b;
}
