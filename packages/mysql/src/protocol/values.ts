import { integerText } from '@strandline/core';
import { isUtf8 } from 'node:buffer';
import { mysqlLiteral } from '@strandline/sql';
import { uuidDigits } from '@strandline/source-kit';
import type { Charsets } from '../catalog/charsets.js';
import type { ColumnType } from '../catalog/table.js';
import { jsonText } from './json-binary.js';
import { inet4Text, inet6Text, uuidText } from './mariadb-texts.js';
import { doubleText, floatText } from './number-text.js';

/**
 * How the values of a column become text, from the log and from a query.
 *
 * The canonical text of a value is the text that the server itself prints in UTF-8, with the time zone +00:00
 * and without padding, so that a key is one string in the snapshot and in the stream. Where the server's output
 * loses information, or is not text:
 *
 * - BINARY, VARBINARY, BLOB, BIT, VECTOR and spatial types: `0x` and the bytes in lower-case hex, BINARY(n) with
 *   all its n bytes, spatial values as the server stores them (SRID, then WKB);
 * - FLOAT: the shortest digits that read back as the same float (the server prints six), laid out as DOUBLE;
 * - FLOAT(m,d), DOUBLE(m,d) and ZEROFILL: without the zeros that the declaration adds;
 * - ENUM: the label, and the empty string for an invalid value; SET: labels with commas between;
 * - JSON of MySQL: as the server prints it (members in its order, `1.0` for a double, decimals with their scale);
 *   JSON of MariaDB: the text that was stored;
 * - text in a non-Unicode charset: converted by the server's own tables. Unassigned codes
 *   are an error, and are never printed as `?`.
 */
export interface Codec {
  /** Converts a value that zongji has decoded after `tune`. Throws if it cannot be read. */
  readonly fromLog: (value: unknown) => string;
  /** `fromLog` takes UTF-8 as bytes, or as the text of bytes that are known to be valid. */
  readonly isUtf8?: true;
  /** The column in a select list. */
  readonly select: (name: string) => string;
  /** Converts the bytes that the `select` expression returns. */
  readonly fromQuery: (bytes: Buffer) => string;
  /** Formats a value as a literal that compares as the column does; null if the type cannot order a snapshot. */
  readonly literal: ((text: string) => string) | null;
  /** zongji must return the column's raw bytes. */
  readonly bytes: boolean;
}

/** The first word of a declared type. */
export function baseType(type: string): string {
  return /^[a-z0-9]+/.exec(type)?.[0] ?? '';
}

const INTEGERS = ['tinyint', 'smallint', 'mediumint', 'int', 'bigint', 'decimal'];
const CHARACTERS = ['char', 'varchar'];
const TEXTS = ['tinytext', 'text', 'mediumtext', 'longtext'];
const BINARIES = ['binary', 'varbinary'];
const TEMPORALS = ['date', 'datetime'];
const BYTES = [
  'tinyblob',
  'blob',
  'mediumblob',
  'longblob',
  'bit',
  'vector',
  'geometry',
  'point',
  'linestring',
  'polygon',
  'multipoint',
  'multilinestring',
  'multipolygon',
  'geometrycollection',
  'geomcollection',
];

/** The payload of these types is bytes by default. */
export function isBinary(type: string): boolean {
  const base = baseType(type);
  return BINARIES.includes(base) || BYTES.includes(base);
}

/** As in `KeyTypes`. */
export function keyType(type: string): string {
  const base = baseType(type);
  const scale = /^decimal\(\d+,([1-9]\d*)\)/.exec(type)?.[1];
  if (INTEGERS.includes(base)) return scale === undefined ? 'integer' : `decimal(${scale})`;
  if ([...CHARACTERS, ...TEXTS, 'enum', 'set'].includes(base)) return 'text';
  return base === 'varbinary' || base.endsWith('blob') ? 'bytes' : type.replace('(0)', '');
}

/** Throws for a type that is not known. */
export function codecOf(column: ColumnType, charsets: Charsets): Codec {
  // MariaDB's JSON is text in the column's charset.
  const base = column.type === 'json' && column.charset !== null ? 'longtext' : baseType(column.type);
  const known = CODECS.get(base);
  if (known !== undefined) return known;
  const characters = CHARACTERS.includes(base) || TEXTS.includes(base);
  if (!characters) throw new Error(`its type ${column.type} is not supported`);
  const literal = CHARACTERS.includes(base) ? mysqlLiteral : null;
  if (/^utf8(mb[34])?$/.test(column.charset ?? '')) return { ...UTF8, literal };
  const decode = charsets.decoder(column.charset);
  if (decode === null) return { ...TEXT, literal };
  return {
    fromLog: (value) => decode(bytesOf(value)),
    select: (name) => `cast(${name} as binary)`,
    fromQuery: decode,
    literal,
    bytes: true,
  };
}

const plain = (name: string): string => name;

const TEXT: Codec = {
  fromLog: stringOf,
  select: plain,
  fromQuery: (bytes) => bytes.toString('utf8'),
  literal: mysqlLiteral,
  bytes: false,
};

const UTF8: Codec = {
  ...TEXT,
  fromLog: (value) => (typeof value === 'string' ? value : utf8Text(bytesOf(value))),
  fromQuery: utf8Text,
  isUtf8: true,
  bytes: true,
};

/** MariaDB accepts encoded surrogates, which would all become U+FFFD. */
function utf8Text(bytes: Buffer): string {
  const text = bytes.toString('utf8');
  if (text.includes('\uFFFD') && !isUtf8(bytes)) throw new Error('its value is not valid UTF-8');
  return text;
}

const UNORDERED: Codec = { ...TEXT, literal: null };

const INTEGER: Codec = {
  fromLog: (value) => (typeof value === 'number' ? integerText(value) : unpadded(numberOrString(value))),
  select: plain,
  fromQuery: (bytes) => unpadded(bytes.toString('latin1')),
  literal: plain,
  bytes: false,
};

const BINARY: Codec = {
  fromLog: (value) => hexText(bytesOf(value)),
  select: plain,
  fromQuery: hexText,
  literal: (text) => `x'${text.slice(2)}'`,
  bytes: true,
};

const FLOAT: Codec = {
  fromLog: (value) => floatText(numberOf(value)),
  // Selected as a plain double, because the server rounds a float to 6 digits, and DOUBLE(m,d) to d decimals. MySQL has
  // CAST AS DOUBLE only from 8.0.17 on.
  select: (name) => `${name} * 1e0`,
  fromQuery: (bytes) => floatText(Number(bytes.toString('latin1'))),
  literal: null,
  bytes: false,
};

const DOUBLE: Codec = {
  ...FLOAT,
  fromLog: (value) => doubleText(numberOf(value)),
  fromQuery: (bytes) => doubleText(Number(bytes.toString('latin1'))),
};

/** zongji decodes the year zero as 1900. The type has no real year before 1901, so 1900 can only mean zero. */
const YEAR: Codec = {
  ...INTEGER,
  fromLog: (value) => (numberOf(value) === 1900 ? '0000' : String(numberOf(value))),
  fromQuery: (bytes) => bytes.toString('latin1').padStart(4, '0'),
  literal: (text) => String(Number(text)),
};

const TIME: Codec = {
  ...TEXT,
  fromLog: (value) =>
    typeof value === 'number' ? oldTimeText(value) : normalizeNegativeTime(stringOf(value)),
};
const TIMESTAMP: Codec = { ...TEXT, fromLog: (value) => unsignedTimestamp(stringOf(value)) };
const UUID: Codec = { ...TEXT, fromLog: (value) => uuidText(bytesOf(value)), bytes: true };
export const JSON_TEXT: Codec = {
  ...UNORDERED,
  fromLog: (value) => (Buffer.isBuffer(value) ? jsonText(value) : stringOf(value)),
};

const CODECS: ReadonlyMap<string, Codec> = new Map<string, Codec>([
  ...INTEGERS.map((name): [string, Codec] => [name, INTEGER]),
  ...BINARIES.map((name): [string, Codec] => [name, BINARY]),
  ...BYTES.map((name): [string, Codec] => [name, { ...BINARY, literal: null }]),
  ...TEMPORALS.map((name): [string, Codec] => [name, TEXT]),
  ['float', FLOAT],
  ['double', DOUBLE],
  ['year', YEAR],
  ['time', TIME],
  ['timestamp', TIMESTAMP],
  ['enum', UNORDERED],
  ['set', UNORDERED],
  ['json', JSON_TEXT],
  ['uuid', UUID],
  ['inet4', { ...TEXT, fromLog: (value) => inet4Text(bytesOf(value)), bytes: true }],
  ['inet6', { ...TEXT, fromLog: (value) => inet6Text(bytesOf(value)), bytes: true }],
]);

function hexText(bytes: Buffer): string {
  return `0x${bytes.toString('hex')}`;
}

/** ZEROFILL pads with zeros in queries. */
function unpadded(text: string): string {
  return text.startsWith('0') || text.startsWith('-') ? text.replace(/^(-?)0+(?=\d)/, '$1') : text;
}

/**
 * zongji splits a negative time into fields before it adds the 1 of the two's complement, so -00:01:00 becomes
 * -00:00:64. Recombining the fields in base 64 applies the carry.
 */
function normalizeNegativeTime(text: string): string {
  const match = /^-(\d+):(\d+):64(\.\d+)?$/.exec(text);
  if (match === null) return text;
  const [, hours = '0', minutes = '0', fraction = ''] = match;
  const units = Number(hours) * 4096 + Number(minutes) * 64 + 64;
  const two = (value: number): string => String(value).padStart(2, '0');
  return `-${two(units >> 12)}:${two((units >> 6) & 63)}:${two(units & 63)}${fraction}`;
}

/** The old format of TIME is a number with the decimal digits HHMMSS. */
function oldTimeText(value: number): string {
  const digits = String(Math.abs(value)).padStart(6, '0');
  return (value < 0 ? '-' : '') + digits.replace(/(\d\d)(\d\d)$/, ':$1:$2');
}

const TWO_TO_32_MS = 2 ** 32 * 1000;

/** Newer MariaDB versions store timestamps up to 2106. zongji decodes those after 2038 as years before 1970. */
function unsignedTimestamp(text: string): string {
  if (text >= '1970' || text.startsWith('0000')) return text;
  const [seconds = '', fraction] = text.split('.');
  const later = new Date(Date.parse(`${seconds.replace(' ', 'T')}Z`) + TWO_TO_32_MS);
  const whole = later.toISOString().slice(0, 19).replace('T', ' ');
  return fraction === undefined ? whole : `${whole}.${fraction}`;
}

function bytesOf(value: unknown): Buffer {
  if (Buffer.isBuffer(value)) return value;
  throw wrongValue(value);
}

function stringOf(value: unknown): string {
  if (typeof value === 'string') return value;
  throw wrongValue(value);
}

function numberOf(value: unknown): number {
  if (typeof value === 'number') return value;
  throw wrongValue(value);
}

function numberOrString(value: unknown): string {
  if (typeof value === 'number' || typeof value === 'string') return String(value);
  throw wrongValue(value);
}

/** The message names only the type, because the value may be confidential. */
function wrongValue(value: unknown): Error {
  return new Error(
    `it was decoded as ${value === undefined ? 'a value that is invalid for its type' : typeof value}`,
  );
}

/** Whether the server finds a value of this type by comparing the column with its `idLiteral`. */
export function isSearchable(type: string): boolean {
  return /^(\w*(char|text|binary|blob)|(tiny|small|medium|big)?int|decimal|date|datetime|time|timestamp|uuid|inet[46])$/.test(
    baseType(type),
  );
}

/** Writes an event's id in SQL. A quoted number would be compared as a double, which cannot tell large ids apart. */
export function idLiteral(type: string): (id: string) => string {
  if (INTEGERS.includes(baseType(type))) return (id) => (/^-?\d+(\.\d+)?$/.test(id) ? id : 'null');
  if (!isBinary(type)) return mysqlLiteral;
  return (id) => {
    const digits = /^0x(?:[\da-f]{2})*$/.test(id) ? id.slice(2) : uuidDigits(id);
    return digits === null ? mysqlLiteral(id) : `x'${digits}'`;
  };
}
