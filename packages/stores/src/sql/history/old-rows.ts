import { crc32 } from 'node:zlib';
import type { HistoryEntry } from '@strandline/core';
import { chunksOf, LIST } from '../database/chunks.js';
import { integerOf } from '../database/row.js';
import { ByteReader, ByteWriter } from './bytes.js';
import type { Base, StoredEntry } from './chunk.js';
import { timeOf } from './commit-time.js';
import type { Field, Places } from './places.js';
import { ORDINALS } from './schema.js';
import type { Scope } from './scope.js';

/*
 * Releases up to 0.3.0 wrote a row for each entry. Such rows are read until they are converted. The column `data` has the id, key,
 * checksum, commit time and coordinates. The last two are differences from the segment's base.
 */

/** Precedes the ordinal of a filtered event. */
const FILTERED = '+';
/** Rows that one statement lists. If there are more, their segments are read whole. */
const LISTED = 20_000;

export function readOldRow(data: Buffer, hasContent: boolean, base: Base): StoredEntry {
  const input = new ByteReader(data);
  const [id, key, checksum, folded] = [input.text(), input.text(), input.uint32(), input.varint()];
  // Odd for later times and even for earlier ones. Zero means that the text follows.
  const commitTime =
    folded === 0 ? input.text() : timeOf(base.time + (folded % 2 === 1 ? (folded - 1) / 2 : -folded / 2));
  const [position = '', txid = '', ordinal, ...table] = readDelta(input, base.coordinates).split('\n');
  const entry: StoredEntry['entry'] = (content): HistoryEntry => ({
    id,
    key,
    position,
    table: table.join('\n'),
    transaction: { id: txid, ordinal: Number(ordinal), commitTime },
    checksum,
    ...(ordinal?.startsWith(FILTERED) === true ? { filtered: true } : {}),
    content,
  });
  return { id, key, checksum, hasContent, entry };
}

/** The column `data` with another key. */
export function oldRowWith(data: Buffer, key: string): Buffer {
  const [input, out] = [new ByteReader(data), new ByteWriter()];
  out.identifier(input.text());
  input.text();
  out.identifier(key);
  const rest: number[] = [];
  while (!input.isDone) rest.push(input.byte());
  return Buffer.concat([out.bytes, Buffer.from(rest)]);
}

/** The value of `key_hash` or `id_hash`. */
export function oldHashOf({ pipeline }: Scope, text: string): number {
  return crc32(text, pipeline) | 0;
}

/** Adds the rows after a segment whose indexed hash is that of one of the texts. */
export async function locateOldRows(
  scope: Scope,
  field: Field,
  texts: readonly string[],
  after: number,
  places: Places,
): Promise<void> {
  for (const some of chunksOf(texts, LIST)) {
    const hashes = some.map((text) => oldHashOf(scope, text));
    const from = `${scope.fromHashes(field, hashes)} and segment > ?
      and ordinal + 0 between 0 and ${String(ORDINALS.chunks - 1)}`;
    const { rows } = await scope.session.run(`select segment, ordinal ${from} limit ?`, [after, LISTED]);
    for (const row of rows) places.add(integerOf(row, 'segment'), integerOf(row, 'ordinal'));
    if (rows.length < LISTED) continue;
    for (const row of (await scope.session.run(`select distinct segment ${from}`, [after])).rows)
      places.addWhole(integerOf(row, 'segment'));
  }
}

/** Each step copies some characters of the base, and then replaces the rest of a field. Reads to the end of the input. */
function readDelta(input: ByteReader, base: string): string {
  let text = '';
  for (let inBase = 0; !input.isDone;) {
    const copied = input.varint();
    text += base.slice(inBase, inBase + copied) + input.text();
    inBase += copied;
    while (inBase < base.length && !'\n,:;'.includes(base.charAt(inBase))) inBase += 1;
  }
  return text;
}
