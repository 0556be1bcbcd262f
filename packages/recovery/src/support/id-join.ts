import { integerText, invariant } from '@strandline/core';
import { Spool, SpoolFile } from './spool.js';

/** Why a row is not missing. If several apply, the first counts. */
export const REASONS = ['delivered', 'deadLetters', 'pending', 'preexisting'] as const;
export type Reason = (typeof REASONS)[number];

interface JoinLimits {
  /** Lines of one partition that are joined in memory. A larger one is partitioned again. */
  readonly lines: number;
  /** Bytes that a partition buffers. */
  readonly buffer: number;
}

const LIMITS: JoinLimits = { lines: 200_000, buffer: 8_192 };
const PARTITIONS = 256;
/** A partition that is still too large at this depth consists of repeats of a few ids. */
const MAX_DEPTH = 3;

/**
 * Finds the rows whose ids appear in no other input, by a hash join over a temporary file. It needs no common sort order,
 * so it works for any id type and collation. Time is linear; memory is constant, except for one bit for each row.
 *
 * A line is `<tag> <id as JSON>`. The tag is a row's index, or the complement of a reason's index.
 */
export class IdJoin {
  readonly #limits: JoinLimits;
  readonly #file = new SpoolFile();
  readonly #partitions: readonly Spool[];
  readonly #rows: Spool;
  readonly #counts = REASONS.map(() => 0);
  #unmatched = new Uint8Array(0);
  #known = 0;
  /** The sum of the hashes of the rows' ids, less that of the known ones. */
  #balance = 0;

  constructor(limits: JoinLimits = LIMITS) {
    this.#limits = limits;
    this.#partitions = this.#newPartitions();
    this.#rows = new Spool(this.#file, limits.buffer * 64);
  }

  get rows(): number {
    return this.#rows.count;
  }

  /** Whether the known ids are just those of the rows, which makes a join needless. Other ids pass one time in 2^32. */
  get isBalanced(): boolean {
    return this.#known === this.rows && this.#balance === 0;
  }

  async addRows(ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const json = JSON.stringify(id);
      const hash = hashOf(json);
      this.#balance = (this.#balance + hash) | 0;
      partitionOf(this.#partitions, hash, 0).push(`${integerText(this.#rows.count)} ${json}`);
      this.#rows.push(json);
    }
    await spill([this.#rows, ...this.#partitions]);
  }

  async addKnown(reason: Reason, ids: readonly string[]): Promise<void> {
    const tag = String(~REASONS.indexOf(reason));
    for (const id of ids) {
      const json = JSON.stringify(id);
      const hash = hashOf(json);
      this.#balance = (this.#balance - hash) | 0;
      partitionOf(this.#partitions, hash, 0).push(`${tag} ${json}`);
    }
    this.#known += ids.length;
    await spill(this.#partitions);
  }

  /** Call it once, after all input. Resolves with the number of rows for each reason. */
  async join(signal: AbortSignal): Promise<Record<Reason, number>> {
    this.#unmatched = new Uint8Array(Math.ceil(this.rows / 8));
    for (const partition of this.#partitions) await this.#join(partition, 1, signal);
    const [delivered = 0, deadLetters = 0, pending = 0, preexisting = 0] = this.#counts;
    return { delivered, deadLetters, pending, preexisting };
  }

  /** After `join`: the ids without a match, in the order in which they were added. */
  async *unmatched(pageSize: number): AsyncGenerator<readonly string[]> {
    let index = 0;
    let page: string[] = [];
    for await (const lines of this.#rows.read()) {
      for (const line of lines) {
        const isUnmatched = ((this.#unmatched[Math.floor(index / 8)] ?? 0) & (1 << (index % 8))) !== 0;
        index += 1;
        if (!isUnmatched || page.push(JSON.parse(line) as string) < pageSize) continue;
        yield page;
        page = [];
      }
    }
    if (page.length > 0) yield page;
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #join(partition: Spool, depth: number, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (partition.count <= this.#limits.lines || depth === MAX_DEPTH) return this.#joinInMemory(partition);
    const { length } = this.#file;
    const subpartitions = this.#newPartitions();
    for await (const lines of partition.read()) {
      for (const line of lines)
        partitionOf(subpartitions, hashOf(line.slice(line.indexOf(' ') + 1)), depth).push(line);
      await spill(subpartitions);
    }
    for (const subpartition of subpartitions) await this.#join(subpartition, depth + 1, signal);
    // Nothing else was written meanwhile, so the next partition can use the same space.
    this.#file.length = length;
  }

  async #joinInMemory(partition: Spool): Promise<void> {
    const reasons = new Map<string, number>();
    await forEachLine(partition, (tag, id) => {
      if (tag < 0) reasons.set(id, Math.min(~tag, reasons.get(id) ?? Infinity));
    });
    await forEachLine(partition, (tag, id) => {
      if (tag < 0) return;
      const reason = reasons.get(id);
      const byte = Math.floor(tag / 8);
      if (reason === undefined) this.#unmatched[byte] = (this.#unmatched[byte] ?? 0) | (1 << (tag % 8));
      else this.#counts[reason] = (this.#counts[reason] ?? 0) + 1;
    });
  }

  #newPartitions(): Spool[] {
    return Array.from({ length: PARTITIONS }, () => new Spool(this.#file, this.#limits.buffer));
  }
}

async function forEachLine(spool: Spool, visit: (tag: number, id: string) => void): Promise<void> {
  for await (const lines of spool.read()) {
    for (const line of lines) {
      const space = line.indexOf(' ');
      visit(Number(line.slice(0, space)), line.slice(space + 1));
    }
  }
}

/** FNV-1a and the last step of MurmurHash3. Without that, the hashes of consecutive ids would have equal sums. */
function hashOf(id: string): number {
  let hash = 0x81_1c_9d_c5;
  for (let index = 0; index < id.length; index += 1)
    hash = Math.imul(hash ^ id.charCodeAt(index), 0x01_00_01_93);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85_eb_ca_6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2_b2_ae_35);
  return hash ^ (hash >>> 16);
}

/** Each depth uses another byte of the hash. */
function partitionOf(partitions: readonly Spool[], hash: number, depth: number): Spool {
  const partition = partitions[(hash >>> (8 * depth)) % PARTITIONS];
  invariant(partition !== undefined, 'a hash has no partition');
  return partition;
}

/** All at once, because they fill together, and beside a backlog each write waits for a long turn of the event loop. */
async function spill(spools: readonly Spool[]): Promise<void> {
  await Promise.all(spools.filter(({ isFull }) => isFull).map((spool) => spool.spill()));
}
