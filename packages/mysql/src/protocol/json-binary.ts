import { integerText } from '@strandline/core';
import { uint16At, uint32At, uint8At } from './bytes.js';
import { JsonOutput } from './json-output.js';
import { doubleText } from './number-text.js';

/** Type bytes of the binary JSON format (sql-common/json_binary.cc). */
const SMALL_OBJECT = 0;
const LARGE_OBJECT = 1;
const SMALL_ARRAY = 2;
const LARGE_ARRAY = 3;
const LITERAL = 4;
const INT16 = 5;
const UINT16 = 6;
const INT32 = 7;
const UINT32 = 8;
const INT64 = 9;
const UINT64 = 10;
const DOUBLE = 11;
const STRING = 12;
const OPAQUE = 15;

const LITERALS = ['null', 'true', 'false'];

/** Field types of opaque values that are printed by their type (include/field_types.h). */
const NEWDECIMAL = 246;
const DATE = 10;
const TIME = 11;
const DATETIMES = new Set([7, 12]);

/** Characters of base64 after which the server breaks the line. */
const BASE64_LINE = 76;

const OUTPUT = new JsonOutput();

/**
 * Prints a binary JSON value exactly as the server does. zongji turns decimals into strings and 1.0 into 1, and orders
 * an object's members as JavaScript does.
 */
export function jsonText(bytes: Buffer): string {
  // The server reads a value without bytes as null.
  if (bytes.length === 0) return 'null';
  try {
    writeValue(OUTPUT, uint8At(bytes, 0), bytes, 1);
    return OUTPUT.toString();
  } finally {
    OUTPUT.clear();
  }
}

/** @param at the offset of the value, after its type byte */
function writeValue(output: JsonOutput, type: number, bytes: Buffer, at: number): void {
  if (type === STRING) {
    const start = afterLength(bytes, at);
    output.string(bytes, start, endOf(bytes, start, lengthOf(bytes, at, start)));
  } else if (type === SMALL_OBJECT || type === LARGE_OBJECT) {
    writeObject(output, bytes, at, type === SMALL_OBJECT ? 2 : 4);
  } else if (type === SMALL_ARRAY || type === LARGE_ARRAY) {
    writeArray(output, bytes, at, type === SMALL_ARRAY ? 2 : 4);
  } else {
    output.ascii(scalarText(type, bytes, at));
  }
}

/** Every scalar but a string has only ASCII characters. */
function scalarText(type: number, bytes: Buffer, at: number): string {
  switch (type) {
    case LITERAL:
      return LITERALS[uint8At(bytes, at)] ?? unknown('literal', uint8At(bytes, at));
    case INT16:
      return integerText(bytes.readInt16LE(at));
    case UINT16:
      return integerText(uint16At(bytes, at));
    case INT32:
      return integerText(bytes.readInt32LE(at));
    case UINT32:
      return integerText(uint32At(bytes, at));
    case INT64:
      return String(bytes.readBigInt64LE(at));
    case UINT64:
      return String(bytes.readBigUInt64LE(at));
    case DOUBLE:
      return jsonDouble(bytes.readDoubleLE(at));
    case OPAQUE: {
      const start = afterLength(bytes, at + 1);
      const end = endOf(bytes, start, lengthOf(bytes, at + 1, start));
      return opaqueText(uint8At(bytes, at), bytes.subarray(start, end));
    }
    default:
      return unknown('type', type);
  }
}

function jsonDouble(value: number): string {
  const text = doubleText(value);
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/** @param width bytes of each count and offset: small values have 2, large ones 4 */
function writeArray(output: JsonOutput, bytes: Buffer, base: number, width: 2 | 4): void {
  const count = sizeAt(bytes, base, width);
  const first = base + 2 * width;
  output.ascii('[');
  for (let index = 0; index < count; index += 1) {
    if (index > 0) output.ascii(', ');
    writeEntry(output, bytes, base, first + index * (1 + width), width);
  }
  output.ascii(']');
}

function writeObject(output: JsonOutput, bytes: Buffer, base: number, width: 2 | 4): void {
  const count = sizeAt(bytes, base, width);
  const keys = base + 2 * width;
  const values = keys + count * (width + 2);
  output.ascii('{');
  for (let index = 0; index < count; index += 1) {
    const key = keys + index * (width + 2);
    const start = base + sizeAt(bytes, key, width);
    if (index > 0) output.ascii(', ');
    output.string(bytes, start, endOf(bytes, start, uint16At(bytes, key + width)));
    output.ascii(': ');
    writeEntry(output, bytes, base, values + index * (1 + width), width);
  }
  output.ascii('}');
}

/** A member: its type, and then the value itself when it is short enough, else its offset from `base`. */
function writeEntry(output: JsonOutput, bytes: Buffer, base: number, at: number, width: 2 | 4): void {
  const type = uint8At(bytes, at);
  const inline =
    type === LITERAL ||
    type === INT16 ||
    type === UINT16 ||
    (width === 4 && (type === INT32 || type === UINT32));
  writeValue(output, type, bytes, inline ? at + 1 : base + sizeAt(bytes, at + 1, width));
}

/** A count or an offset. */
function sizeAt(bytes: Buffer, at: number, width: 2 | 4): number {
  return width === 2 ? uint16At(bytes, at) : uint32At(bytes, at);
}

/** Throws if the range exceeds the buffer, whose methods would silently truncate the value. */
function endOf(bytes: Buffer, start: number, length: number): number {
  if (start + length > bytes.length) throw new Error('its JSON ends inside a value');
  return start + length;
}

/** The offset that follows a length. It has up to five bytes, whose high bit means that another follows. */
function afterLength(bytes: Buffer, at: number): number {
  for (let last = at; last < at + 5; last += 1) if (uint8At(bytes, last) < 0x80) return last + 1;
  return unknown('length', lengthOf(bytes, at, at + 5));
}

/** Seven bits a byte, least significant first. */
function lengthOf(bytes: Buffer, from: number, to: number): number {
  let length = 0;
  for (let at = to - 1; at >= from; at -= 1) length = length * 0x80 + (uint8At(bytes, at) & 0x7f);
  return length;
}

function opaqueText(type: number, bytes: Buffer): string {
  if (type === NEWDECIMAL) return decimalText(bytes);
  if (type === DATE) return JSON.stringify(packedDate(bytes.readBigInt64LE(0)));
  if (type === TIME) return JSON.stringify(packedTime(bytes.readBigInt64LE(0)));
  if (DATETIMES.has(type)) {
    const packed = bytes.readBigInt64LE(0);
    return JSON.stringify(`${packedDate(packed)} ${packedClock(packed)}`);
  }
  const lines = bytes.toString('base64').match(new RegExp(`.{1,${String(BASE64_LINE)}}`, 'g')) ?? [];
  return JSON.stringify(`base64:type${String(type)}:${lines.join('\n')}`);
}

/** Digits are packed nine to four bytes; a negative number has all its bits flipped (strings/decimal.cc). */
const DIGITS = 9;
const WIDTHS = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/** Prints a packed decimal. The first two bytes are its precision and scale. */
function decimalText(bytes: Buffer): string {
  const precision = uint8At(bytes, 0);
  const scale = uint8At(bytes, 1);
  const packed = Buffer.from(bytes.subarray(2));
  const negative = (packed.readUInt8(0) & 0x80) === 0;
  packed[0] = packed.readUInt8(0) ^ 0x80;
  if (negative) for (let i = 0; i < packed.length; i += 1) packed[i] = packed.readUInt8(i) ^ 0xff;
  const whole = precision - scale;
  let at = 0;
  const group = (digits: number): string => {
    const width = WIDTHS[digits] ?? 0;
    if (width === 0) return '';
    const text = String(packed.readUIntBE(at, width)).padStart(digits, '0');
    at += width;
    return text;
  };
  const groups = (digits: number): string =>
    Array.from({ length: Math.floor(digits / DIGITS) }, () => group(DIGITS)).join('');
  const integer = (group(whole % DIGITS) + groups(whole)).replace(/^0+(?=\d)/, '');
  const fraction = groups(scale) + group(scale % DIGITS);
  return `${negative ? '-' : ''}${integer === '' ? '0' : integer}${scale > 0 ? `.${fraction}` : ''}`;
}

/** Bits of a packed time from the right: 24 of microseconds, 6 of seconds, 6 of minutes, then hours (my_time.cc). */
function field(packed: bigint, from: number, width: number): number {
  return Number((packed >> BigInt(from)) & ((1n << BigInt(width)) - 1n));
}

function twoDigits(value: number): string {
  return String(value).padStart(2, '0');
}

function packedDate(packed: bigint): string {
  const yearMonth = field(packed, 46, 17);
  const year = String(Math.floor(yearMonth / 13)).padStart(4, '0');
  return `${year}-${twoDigits(yearMonth % 13)}-${twoDigits(field(packed, 41, 5))}`;
}

function packedClock(packed: bigint): string {
  const fraction = String(field(packed, 0, 24)).padStart(6, '0');
  return `${twoDigits(field(packed, 36, 5))}:${twoDigits(field(packed, 30, 6))}:${twoDigits(field(packed, 24, 6))}.${fraction}`;
}

function packedTime(packed: bigint): string {
  const time = packed < 0n ? -packed : packed;
  const fraction = String(field(time, 0, 24)).padStart(6, '0');
  const clock = `${twoDigits(field(time, 36, 10))}:${twoDigits(field(time, 30, 6))}:${twoDigits(field(time, 24, 6))}`;
  return `${packed < 0n ? '-' : ''}${clock}.${fraction}`;
}

function unknown(what: string, code: number): never {
  throw new Error(`its JSON has an unknown ${what} (${String(code)})`);
}
