import type { Strand } from './strand.js';

/** Slots for each strand, so that few keys collide. */
const SPARSENESS = 8;
/** Both are powers of two. The largest table takes 512 KiB. */
const FEWEST_SLOTS = 256;
const MOST_SLOTS = 65_536;
/** Only the end of a long key is hashed. */
const HASHED_LENGTH = 48;
/** The overflow map is copied after this many additions, plus one for each entry that it started with. */
const RENEW_AFTER = 128;
/** A larger overflow map is not copied, because that would take milliseconds. */
const LARGEST_RENEWED = 16_384;

/**
 * The strands that have work, by key and in order of creation.
 *
 * A key may come and go with each of its events. A Map under that load allocates a new table every few thousand events.
 * Once one table is in V8's old generation, all its successors are, and they retain their strands until a full collection.
 * That was two thirds of all promoted memory (Node 20, batches across keys).
 *
 * So a strand lives in the slot of an array that its key hashes to, which allocates nothing. If the slot is taken, it goes
 * to an overflow Map. Keys that were chosen to collide therefore cost no more than a Map does. That Map is replaced by a
 * copy now and then, because a new Map starts in the young generation.
 */
export class LiveStrands {
  #slots: (Strand | undefined)[] = emptySlots(FEWEST_SLOTS);
  #overflow = new Map<string, Strand>();
  #untilRenewal = RENEW_AFTER;
  #oldest: Strand | null = null;
  #newest: Strand | null = null;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): Strand | undefined {
    const strand = this.#slots[this.#slotOf(key)];
    if (strand?.key === key) return strand;
    return this.#overflow.size === 0 ? undefined : this.#overflow.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** Adds the strand of a key that has none. */
  add(strand: Strand): void {
    if (this.#size * SPARSENESS >= this.#slots.length && this.#slots.length < MOST_SLOTS) this.#grow();
    this.#index(strand);
    strand.older = this.#newest;
    if (this.#newest === null) this.#oldest = strand;
    else this.#newest.newer = strand;
    this.#newest = strand;
    this.#size += 1;
  }

  delete(strand: Strand): void {
    const { key, older, newer } = strand;
    if (older === null && strand !== this.#oldest) return;
    const slot = this.#slotOf(key);
    if (this.#slots[slot] === strand) this.#slots[slot] = undefined;
    else this.#overflow.delete(key);
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    // A removed strand in the old generation would otherwise retain all later ones.
    strand.older = null;
    strand.newer = null;
    this.#size -= 1;
  }

  /** The strands that exist when the iteration starts, oldest first, without those that are deleted meanwhile. */
  *values(limit?: number): Generator<Strand> {
    for (const strand of this.filter(() => true, limit))
      if (strand.older !== null || strand === this.#oldest) yield strand;
  }

  /** Oldest first. Unlike `values`, it allocates nothing for a strand that does not match. */
  filter(matches: (strand: Strand) => boolean, limit = Infinity): Strand[] {
    const strands: Strand[] = [];
    for (let strand = this.#oldest; strand !== null && strands.length < limit; strand = strand.newer)
      if (matches(strand)) strands.push(strand);
    return strands;
  }

  #index(strand: Strand): void {
    const slot = this.#slotOf(strand.key);
    if (this.#slots[slot] === undefined) {
      this.#slots[slot] = strand;
      return;
    }
    this.#overflow.set(strand.key, strand);
    this.#untilRenewal -= 1;
    if (this.#untilRenewal > 0 || this.#overflow.size > LARGEST_RENEWED) return;
    this.#overflow = new Map(this.#overflow);
    this.#untilRenewal = this.#overflow.size + RENEW_AFTER;
  }

  #grow(): void {
    this.#slots = emptySlots(2 * this.#slots.length);
    this.#overflow = new Map();
    for (let strand = this.#oldest; strand !== null; strand = strand.newer) this.#index(strand);
  }

  /** FNV-1a. Its low bits depend only on the low bits of each character, so the high bits are folded in. */
  #slotOf(key: string): number {
    let hash = 0x811c9dc5 | 0;
    for (let at = Math.max(0, key.length - HASHED_LENGTH); at < key.length; at += 1)
      hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
    return (hash ^ (hash >>> 16)) & (this.#slots.length - 1);
  }
}

function emptySlots(length: number): (Strand | undefined)[] {
  return Array.from<Strand | undefined>({ length });
}
