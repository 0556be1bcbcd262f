import { invariant } from '@strandline/core';
import { endOf, HASH, idAt, IdTable, recordOf, TAG } from './id-record.js';
import { Spool, SpoolFile } from './spool.js';

/** The reasons why a row is not missing. If several apply, the first in this list counts. */
export const REASONS = ['delivered', 'deadLetters', 'pending', 'preexisting'] as const;
export type Reason = (typeof REASONS)[number];

/**
 * Sizes in 32-bit words. A partition with more known ids than `joined` is partitioned again instead of being joined in
 * memory. A partition is written to the file once it has buffered more than `buffer`.
 */
const LIMITS = { joined: 2 ** 21, buffer: 2 ** 15 };
const PARTITIONS = 64;
/** A partition that is still too large at this depth consists of repeats of a few ids. */
const MAX_DEPTH = 3;

type Partitions = readonly Spool[];

/**
 * Finds the outbox rows whose ids are not among the _known_ ids, such as those of the history and the log. With the
 * rows 1 to 4, and 1, 2 and 4 known, row 3 is unmatched.
 *
 * Both inputs can be too large for memory, so this is a partitioned hash join over a temporary file. It needs no common
 * sort order, so it works for any id type and collation. Time is linear; memory is constant, except for one bit for
 * each row.
 *
 * Each id is stored with a tag: a row's tag is its index, and a known id's is the index of its reason in `REASONS`.
 */
export class IdJoin {
  rows = 0;
  /** A reason that counts before the others. It may be set until `join`. */
  first: Reason | undefined;
  readonly #limits: typeof LIMITS;
  readonly #file = new SpoolFile();
  readonly #rows: Partitions;
  readonly #known: Partitions;
  /** The rows again, in their order. */
  readonly #list: Spool;
  readonly #counts = REASONS.map(() => 0);
  #unmatched: Uint8Array | null = null;
  #knownIds = 0;
  /** The sum of the hashes of the rows' ids, less that of the known ones. */
  #balance = 0;

  constructor(limits = LIMITS) {
    this.#limits = limits;
    [this.#rows, this.#known] = [this.#newPartitions(), this.#newPartitions()];
    this.#list = new Spool(this.#file, limits.buffer * 4);
  }

  /**
   * Whether the known ids are exactly the rows' ids, judging by their number and the sum of their hashes. Different ids
   * pass this test one time in 2^32.
   */
  get isBalanced(): boolean {
    return this.#knownIds === this.rows && this.#balance === 0;
  }

  addRows(ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const record = recordOf(id, this.rows++);
      this.#balance = (this.#balance + distribute(record, 0, this.#rows, 0)) | 0;
      this.#list.push(record, 0);
    }
    return spill([this.#list, ...this.#rows]);
  }

  addKnown(reason: Reason, ids: readonly string[]): Promise<void> {
    const tag = REASONS.indexOf(reason);
    for (const id of ids)
      this.#balance = (this.#balance - distribute(recordOf(id, tag), 0, this.#known, 0)) | 0;
    this.#knownIds += ids.length;
    return spill(this.#known);
  }

  /** Call it once, after all input. Resolves with the number of rows for each reason. */
  async join(signal: AbortSignal): Promise<Record<Reason, number>> {
    await this.#join(this.#rows, this.#known, 1, signal);
    const [delivered = 0, deadLetters = 0, pending = 0, preexisting = 0] = this.#counts;
    return { delivered, deadLetters, pending, preexisting };
  }

  /** After `join`: the ids without a match, in the order in which they were added. */
  async *unmatched(pageSize: number): AsyncGenerator<readonly string[]> {
    if (this.#unmatched === null) return;
    const page: string[] = [];
    for await (const words of this.#list.read()) {
      for (let at = 0; at < words.length; at = endOf(words, at))
        if (this.#isUnmatched(words[at + TAG] ?? 0)) page.push(idAt(words, at));
      while (page.length >= pageSize) yield page.splice(0, pageSize);
    }
    if (page.length > 0) yield page;
  }

  /** After `join`: those of the ids that belong to a row with a match. */
  async *matchedAmong(ids: Pick<ReadonlySet<string>, 'has'>): AsyncGenerator<string> {
    for await (const words of this.#list.read())
      for (let at = 0; at < words.length; at = endOf(words, at)) {
        const id = idAt(words, at);
        if (ids.has(id) && !this.#isUnmatched(words[at + TAG] ?? 0)) yield id;
      }
  }

  #isUnmatched(row: number): boolean {
    return ((this.#unmatched?.[row >>> 3] ?? 0) & (1 << (row & 7))) !== 0;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #join(ofRows: Partitions, ofKnown: Partitions, depth: number, signal: AbortSignal): Promise<void> {
    const [reasons, first] = [new IdTable(), this.first && REASONS.indexOf(this.first)];
    for (const [index, rows] of ofRows.entries()) {
      signal.throwIfAborted();
      const [known, { length }] = [ofKnown[index], this.#file];
      if (known === undefined || rows.size === 0) continue;
      if (known.size <= this.#limits.joined || depth === MAX_DEPTH) {
        reasons.clear(Math.min(known.size, this.#limits.joined));
        for await (const words of known.read()) reasons.add(words, first);
        for await (const words of rows.read()) this.#match(words, reasons);
        continue;
      }
      await this.#join(await this.#split(rows, depth), await this.#split(known, depth), depth + 1, signal);
      // Nothing else was written meanwhile, so the next partition can use the same space.
      this.#file.length = length;
    }
  }

  async #split(partition: Spool, depth: number): Promise<Partitions> {
    const parts = this.#newPartitions();
    for await (const words of partition.read()) {
      for (let at = 0; at < words.length; at = endOf(words, at)) distribute(words, at, parts, depth);
      await spill(parts);
    }
    return parts;
  }

  #match(words: Int32Array, reasons: IdTable): void {
    for (let at = 0; at < words.length; at = endOf(words, at)) {
      const [reason, row] = [reasons.tagOf(words, at), words[at + TAG] ?? 0];
      if (reason >= 0) this.#counts[reason] = (this.#counts[reason] ?? 0) + 1;
      else {
        const bits = (this.#unmatched ??= new Uint8Array(Math.ceil(this.rows / 8)));
        bits[row >>> 3] = (bits[row >>> 3] ?? 0) | (1 << (row & 7));
      }
    }
  }

  #newPartitions(): Partitions {
    return Array.from({ length: PARTITIONS }, () => new Spool(this.#file, this.#limits.buffer));
  }
}

/** Copies a record to its partition, and returns its hash. Each depth uses another byte of the hash. */
function distribute(words: Int32Array, at: number, partitions: Partitions, depth: number): number {
  const hash = words[at + HASH] ?? 0;
  const partition = partitions[(hash >>> (8 * depth)) % PARTITIONS];
  invariant(partition !== undefined, 'a hash has no partition');
  partition.push(words, at);
  return hash;
}

/**
 * Writes the full spools concurrently. They tend to fill at the same time, and while the pipeline works off a backlog,
 * each write waits for a long turn of the event loop.
 */
async function spill(spools: Partitions): Promise<void> {
  await Promise.all(spools.filter(({ isFull }) => isFull).map((spool) => spool.spill()));
}
