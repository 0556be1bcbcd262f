import { promisify } from 'node:util';
import { deflateRaw } from 'node:zlib';
import type { HistoryEntry } from '@strandline/core';
import type { Value } from '../database/dialect.js';
import { insertRows } from '../database/multi-row.js';
import { OutcomeWriter } from './chunk-outcomes.js';
import { ChunkWriter, type Base } from './chunk.js';
import { delayOf } from './commit-delay.js';
import { SegmentHashes } from './postings.js';
import { ENTRY_COLUMNS, ORDINALS } from './schema.js';
import type { Scope } from './scope.js';

/**
 * A chunk ends once it has this size. Four such rows fill a page of Postgres, which keeps them out of TOAST, and eight fill one of
 * InnoDB, which gives a long value whole pages. A search reads whole chunks, so larger ones would also be slower.
 */
const CHUNK_BYTES = { postgres: 1_920, mysql: 1_820 } as const;
/** The content of a chunk's entries before compression, unless one alone is larger. */
const CONTENT_BYTES = 64 * 1_024;

const deflate = promisify(deflateRaw);

interface Chunk {
  readonly writer: ChunkWriter;
  readonly outcomes: OutcomeWriter;
  /** A line of JSON for each entry that has content. */
  readonly contents: string[];
  contentBytes: number;
  /** The same for all its entries. Null until it has one. */
  delay: number | null;
}

/** New chunks of one segment. */
export class ChunkRows {
  entries = 0;
  /** Their size before compression. */
  bytes = 0;
  readonly hashes = new SegmentHashes();
  readonly #scope: Scope;
  readonly #base: Base;
  readonly #earlier: number;
  readonly #chunks: Chunk[] = [];
  #open: Chunk;

  /** @param earlier how many chunks the segment has */
  constructor(scope: Scope, base: Base, earlier: number) {
    this.#earlier = earlier;
    this.#scope = scope;
    this.#base = base;
    this.#open = this.#begin();
  }

  add(entry: HistoryEntry): void {
    const { maxValueBytes = Infinity } = this.#scope.session;
    const json = entry.content === null ? '' : JSON.stringify(entry.content);
    const size = json === '' ? 0 : Buffer.byteLength(json);
    // Content that the server cannot store is left out, or the offset could never pass its event.
    const contentBytes = size > maxValueBytes ? 0 : size;
    const { writer, outcomes, contentBytes: before } = this.#open;
    const hasNoRoom = before > 0 && before + contentBytes > Math.min(CONTENT_BYTES, maxValueBytes);
    const delay = delayOf(entry);
    if (
      hasNoRoom ||
      (this.#open.delay ?? delay) !== delay ||
      writer.out.length + outcomes.length >= CHUNK_BYTES[this.#scope.namespace.dialect.kind]
    )
      this.#open = this.#begin();
    const chunk = this.#open;
    chunk.delay = delay;
    const from = chunk.writer.out.length;
    chunk.writer.add(entry, contentBytes > 0);
    chunk.outcomes.add(entry);
    if (contentBytes > 0) chunk.contents.push(json);
    chunk.contentBytes += contentBytes;
    this.hashes.add(this.#earlier + this.#chunks.length - 1, entry);
    this.entries += 1;
    this.bytes += contentBytes + chunk.writer.out.length - from;
  }

  async insert(segment: number): Promise<void> {
    const rows = this.#chunks.map(async ({ writer, outcomes, contents, delay }, index): Promise<Value[]> => {
      const content = outcomes.after(
        contents.length === 0 ? null : await deflate(contents.join('\n'), { level: 1 }),
      );
      return [segment, ORDINALS.chunks + this.#earlier + index, delay, segment, writer.out.bytes, content];
    });
    await insertRows(this.#scope.session, this.#scope.entries, ENTRY_COLUMNS, await Promise.all(rows));
  }

  #begin(): Chunk {
    const chunk = {
      writer: new ChunkWriter(this.#base),
      outcomes: new OutcomeWriter(),
      contents: [],
      contentBytes: 0,
      delay: null,
    };
    this.#chunks.push(chunk);
    return chunk;
  }
}
