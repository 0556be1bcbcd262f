import { isUtf8 } from 'node:buffer';
import type { RowFingerprint } from '@strandline/core';
import { keyFields } from '@strandline/source-kit';
import { quoteName } from '@strandline/sql';
import type { MappedTable } from '../catalog/table.js';
import { codecOf, JSON_TEXT } from '../protocol/values.js';

/*
 * The server computes a row's fingerprint, so that its payload is neither sent nor mapped. An event's checksum is the CRC-32 of its
 * payload and its type in UTF-8, and `crc32()` is the same function. One cell has the checksum's digits and then the key, because
 * the driver's work is for each cell.
 */

const DIGITS = 10;
/** With ZEROFILL, the server prints zeros that the event lacks. */
const INTEGER = /^(tiny|small|medium|big)?int(\(\d+\))?( unsigned)?$/;

/** The cell's expression. Null unless the event's key, type and payload are the very bytes that the server prints for their columns. */
export function fingerprintCell({ table, outbox }: MappedTable): string | null {
  const { key, type, payload, selectors, foldKeys } = outbox;
  if (typeof key !== 'string' || foldKeys === true) return null;
  const parts = [...keyFields(outbox), selectors?.type, selectors?.payload];
  if (parts.some((part) => part?.path !== undefined)) return null;
  const isVerbatim = (name: string): boolean => {
    const column = table.columns.find((one) => one.name.toLowerCase() === name.toLowerCase());
    if (column === undefined) return false;
    const codec = codecOf(column, table.charsets);
    return codec.isUtf8 === true || codec === JSON_TEXT || INTEGER.test(column.type);
  };
  const content = [payload, type].filter((name) => name !== undefined);
  if (![key, ...content].every(isVerbatim)) return null;
  const bytes = (name: string): string => `cast(${quoteName(name)} as binary)`;
  // `concat_ws` passes over NULL, as the checksum does.
  const checksum = `crc32(concat_ws('', ${["''", ...content.map(bytes)].join(', ')}))`;
  return `concat(lpad(${checksum}, ${String(DIGITS)}, '0'), ${bytes(key)})`;
}

/** Null if the key is NULL or cannot be decoded, or if the content exceeds the server's limit for a string. */
export function fingerprintIn(cell: Buffer | null): RowFingerprint | null {
  if (cell === null) return null;
  const text = cell.toString();
  if (text.includes('\uFFFD') && !isUtf8(cell)) return null;
  return { key: text.slice(DIGITS), checksum: Number(text.slice(0, DIGITS)) };
}
