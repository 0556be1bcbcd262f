import { crc32 } from 'node:zlib';
import { probeGroupOf, recordOf, restoreEvent, type OutboxEvent } from '@strandline/core';

const NEWEST = 8;
const RANDOM = 256;
/** A key's first event is kept for as long as it has another event within this many keys. */
const GENERATION = 10_000;
/** The size of the Bloom filter, 2 MiB. After a million keys it takes about 1% of new keys for known ones. */
const BITS = 2 ** 24;

/**
 * A sample, in bounded memory, of the first events of the keys in a log: the newest ones, random ones, and those of the
 * active keys, which have had a further event most recently.
 */
export class KeySample {
  /** Oldest first. */
  readonly activeKeys: string[] = [];
  readonly #maxBytes: number;
  /** It may take a new key for a known one, but never the reverse, which would break the key's order. */
  readonly #seen = new Uint8Array(BITS / 8);
  #newest: OutboxEvent[] = [];
  #random: OutboxEvent[] = [];
  /** First events by key, in two generations. The older is dropped when the newer is full. */
  #recent = new Map<string, OutboxEvent>();
  #older = new Map<string, OutboxEvent>();
  #recentBytes = 0;
  #offered = 0;
  #group = '';
  #inGroup = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  hasSeen(key: string): boolean {
    return bitsOf(key).every((bit) => ((this.#seen[bit >>> 3] ?? 0) & (1 << (bit & 7))) !== 0);
  }

  see(key: string): void {
    for (const bit of bitsOf(key)) this.#seen[bit >>> 3] = (this.#seen[bit >>> 3] ?? 0) | (1 << (bit & 7));
  }

  add(event: OutboxEvent): void {
    const group = probeGroupOf(event);
    this.#inGroup = group === this.#group ? this.#inGroup + 1 : 1;
    this.#group = group;
    const copy = this.remember(event);
    this.#newest.push(copy);
    this.#trim(this.#newest, NEWEST);
    // A group of n events is offered about ln(n) times, so a bulk job does not crowd out the transactions around it.
    if (Math.random() * this.#inGroup >= 1) return;
    this.#offered += 1;
    const index = Math.floor(Math.random() * this.#offered);
    if (index >= RANDOM) return;
    this.#random.splice(index, 0, copy);
    if (this.#random.length > RANDOM) this.#random.pop();
    this.#trim(this.#random, RANDOM);
  }

  /** Keeps a key's first event for `firstOf`. Returns a copy, because an event retains the whole buffer that it came in. */
  remember(event: OutboxEvent): OutboxEvent {
    const copy = restoreEvent(recordOf(event));
    this.#keep(copy);
    return copy;
  }

  firstOf(key: string): OutboxEvent | undefined {
    return this.#recent.get(key) ?? this.#older.get(key);
  }

  /** Notes an event that is not the first pending one of its key. */
  repeat(key: string): void {
    const first = this.#recent.has(key) ? undefined : this.#older.get(key);
    if (first !== undefined) this.#keep(first);
    if (!this.activeKeys.includes(key) && this.activeKeys.push(key) > NEWEST) this.activeKeys.shift();
  }

  /** Returns the events that are still `usable`. Each list but `random` begins with its most recent event. */
  events(
    usable: (event: OutboxEvent) => boolean,
  ): Record<'newest' | 'random' | 'active', readonly OutboxEvent[]> {
    const active = this.activeKeys.flatMap((key) => this.firstOf(key) ?? []);
    this.#newest = this.#newest.filter(usable);
    this.#random = this.#random.filter(usable);
    return {
      newest: this.#newest.toReversed(),
      random: this.#random,
      active: active.filter(usable).reverse(),
    };
  }

  #keep(event: OutboxEvent): void {
    this.#recent.set(event.key, event);
    this.#recentBytes += event.bytes;
    if (this.#recent.size < GENERATION && this.#recentBytes < this.#maxBytes / 2) return;
    this.#older = this.#recent;
    this.#recent = new Map();
    this.#recentBytes = 0;
  }

  #trim(events: OutboxEvent[], most: number): void {
    let bytes = events.reduce((sum, event) => sum + event.bytes, 0);
    while (events.length > most || (events.length > 1 && bytes > this.#maxBytes))
      bytes -= events.shift()?.bytes ?? 0;
  }
}

function bitsOf(key: string): number[] {
  const hash = crc32(key);
  return [hash % BITS, (Math.imul(hash, 0x9e3779b1) >>> 8) % BITS];
}
