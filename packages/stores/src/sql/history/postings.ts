import { ByteReader, ByteWriter } from './bytes.js';
import type { Field } from './places.js';

/* A posting says that a chunk has an id or key with some hash. Its hash and its encoding are part of the stored format. */

export const HASH_BITS = 30;

export type OnPosting = (hash: number, segment: number, chunk: number) => void;

/** FNV-1a with one more round of mixing. For so short a text, a call of `crc32` costs several times as much. */
export function hashOf(field: Field, text: string): number {
  const end = field === 'id' ? stemLength(text) : text.length;
  let hash = 0x811c_9dc5 | 0;
  for (let at = 0; at < end; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x0100_0193);
  return Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b) >>> (32 - HASH_BITS);
}

/** Ids that differ only in two final digits mostly lie together, so they share a posting. */
function stemLength(id: string): number {
  let end = id.length;
  while (end > id.length - 2 && id.charCodeAt(end - 1) >= 48 && id.charCodeAt(end - 1) <= 57) end -= 1;
  return end;
}

/** The distinct hashes in each chunk of a segment. */
export class SegmentHashes {
  readonly #chunks: Record<Field, Set<number>>[] = [];

  add(chunk: number, { id, key }: Readonly<Record<Field, string>>): void {
    const hashes = (this.#chunks[chunk] ??= { id: new Set(), key: new Set() });
    hashes.id.add(hashOf('id', id));
    hashes.key.add(hashOf('key', key));
  }

  postings(field: Field, segment: number, onPosting: OnPosting): void {
    this.#chunks.forEach((hashes, chunk) => {
      for (const hash of hashes[field]) onPosting(hash, segment, chunk);
    });
  }
}

/**
 * Writes the postings of one row. Their hashes have the same upper bits, so only the lower ones are stored. Each is a varint: those
 * bits, the step from the previous chunk, and whether a new segment begins. If so, its distance from the row's segment follows.
 */
export class PostingWriter {
  readonly out = new ByteWriter();
  readonly #newest: number;
  readonly #range: number;
  #segment = 0;
  #chunk = 0;

  constructor(newest: number, bits: number) {
    this.#newest = newest;
    this.#range = 2 ** bits;
  }

  /** The postings of a segment must follow each other, in the order of its chunks. */
  add(hash: number, segment: number, chunk: number): void {
    const isNew = segment !== this.#segment;
    const step = isNew ? chunk : chunk - this.#chunk;
    this.out.varint(2 * (step * this.#range + (hash & (this.#range - 1))) + Number(isNew));
    if (isNew) this.out.varint(this.#newest - segment);
    this.#segment = segment;
    this.#chunk = chunk;
  }
}

/** @param prefix the upper bits of the hashes */
export function readPostings(
  data: Buffer,
  newest: number,
  prefix: number,
  bits: number,
  onPosting: OnPosting,
): void {
  const input = new ByteReader(data);
  const scale = 1 / 2 ** (bits + 1);
  for (let [segment, chunk] = [0, 0]; !input.isDone;) {
    const value = input.varint();
    if ((value & 1) === 1) {
      segment = newest - input.varint();
      chunk = 0;
    }
    chunk += Math.floor(value * scale);
    onPosting((prefix << bits) | ((value >>> 1) & ((1 << bits) - 1)), segment, chunk);
  }
}
