import { crc32 } from 'node:zlib';
import type { HistoryEntry } from '@strandline/core';
import { ByteReader, ByteWriter } from './bytes.js';
import { NumberColumn } from './columns.js';

/*
 * When the entries of a chunk were handled, and which of them a route has ignored. The chunk's own bytes have no room for that, because
 * processes of 0.7.0 must read them. So it is a trailer of the column `content`: they inflate that column only if an entry has
 * content, and zlib stops at the end of its stream.
 *
 *     the length of a bitmap, and the bitmap     the ignored entries; empty if there is none
 *     a count and a step of the time, repeated   runs of entries that were handled in one second
 *     the length of all that, and its CRC-32     by which a reader finds the trailer, or sees that there is none
 *
 * A chunk whose entries were all delivered in one second has a trailer of 13 bytes.
 */

type Outcome = Required<Pick<HistoryEntry, 'handledAt' | 'ignored'>>;

const END_BYTES = 6;
/** No trailer is longer, because it counts towards the size of its chunk. */
export const MAX_TRAILER = 2_048;

export class OutcomeWriter {
  readonly #runs: { count: number; readonly at: number }[] = [];
  readonly #bitmap: number[] = [];
  #count = 0;

  /** An upper bound of the trailer's bytes. */
  get length(): number {
    return END_BYTES + 2 + this.#bitmap.length + 7 * this.#runs.length;
  }

  add({ handledAt = 0, ignored }: HistoryEntry): void {
    const run = this.#runs.at(-1);
    if (run?.at === handledAt) run.count += 1;
    else this.#runs.push({ count: 1, at: handledAt });
    const byte = this.#count >> 3;
    if (ignored === true) this.#bitmap[byte] = (this.#bitmap[byte] ?? 0) | (1 << (this.#count & 7));
    this.#count += 1;
  }

  /** The column, given its compressed content. It gets no trailer if nothing is known. */
  after(content: Buffer | null): Buffer | null {
    if (this.#bitmap.length === 0 && this.#runs.every(({ at }) => at === 0)) return content;
    const [head, runs, times] = [new ByteWriter(), new ByteWriter(), new NumberColumn()];
    head.varint(this.#bitmap.length);
    for (const { count, at } of this.#runs) {
      runs.varint(count);
      times.writeStep(runs, at);
    }
    const body = Buffer.concat([head.bytes, Buffer.from(this.#bitmap), runs.bytes]);
    const end = Buffer.allocUnsafe(END_BYTES);
    end.writeUInt32BE(crc32(body), end.writeUInt16BE(body.length));
    return Buffer.concat(content === null ? [body, end] : [content, body, end]);
  }
}

/** Takes the column, or its last `MAX_TRAILER` bytes. Empty if it has no trailer. */
export function trailerOf(content: Buffer | null): Buffer {
  if (content === null || content.length < END_BYTES) return Buffer.alloc(0);
  const end = content.length - END_BYTES;
  const from = end - content.readUInt16BE(end);
  const isThere =
    from >= 0 && from < end && crc32(content.subarray(from, end)) === content.readUInt32BE(end + 2);
  return content.subarray(isThere ? from : content.length);
}

/** In the order of the chunk's entries. */
export function outcomesIn(trailer: Buffer): Outcome[] {
  const found: Outcome[] = [];
  if (trailer.length === 0) return found;
  const [input, times] = [new ByteReader(trailer.subarray(0, -END_BYTES)), new NumberColumn()];
  const bitmap = Array.from({ length: input.varint() }, () => input.byte());
  while (!input.isDone) {
    const end = found.length + input.varint();
    times.read(input, true);
    for (let at = found.length; at < end; at += 1)
      found.push({ handledAt: times.value, ignored: (((bitmap[at >> 3] ?? 0) >> (at & 7)) & 1) === 1 });
  }
  return found;
}
