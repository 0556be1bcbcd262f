import { invariant, type EventContent, type HistoryEntry } from '@strandline/core';

/** The methods of an array that the writers use, so that they also accept a range of an `EntryQueue`. */
export interface EntryList extends Iterable<HistoryEntry> {
  readonly length: number;
  at(index: number): HistoryEntry | undefined;
  slice(from: number, to?: number): EntryList;
  /** Cheaper than reading whole entries. */
  idsAmong?(ids: Pick<ReadonlySet<string>, 'has' | 'size'>): string[];
}

/**
 * The layout of one entry in `#numbers`. The entry's seven strings are concatenated in `#texts`, between the bytes
 * `from` and `to`. The first six fields are the offsets, in characters, at which the first six strings end.
 */
const FIELD = {
  id: 0,
  key: 1,
  position: 2,
  table: 3,
  transaction: 4,
  commitTime: 5,
  ordinal: 6,
  checksum: 7,
  filtered: 8,
  isWide: 9,
  from: 10,
  to: 11,
  handledAt: 12,
  ignored: 13,
} as const;
const FIELDS = 14;

const WIDE = /[\u0100-\uffff]/;

/**
 * A queue of history entries, packed into two buffers that are reused. Entries are numbered from 0 in the order of
 * `push`.
 *
 * An array of objects would be simpler. But an entry stays in the queue long enough for V8 to promote it to the old
 * generation, which a backlog would then grow by tens of megabytes.
 */
export class EntryQueue {
  /** The number of the oldest entry, and of the next one. */
  first = 0;
  end = 0;
  #texts = Buffer.allocUnsafe(16 * 1_024);
  #numbers = new Float64Array(128 * FIELDS);
  /** The first entry in `#numbers` and the first byte in `#texts`. Both count from the first that was ever stored. */
  #baseEntry = 0;
  #baseByte = 0;
  #endByte = 0;
  readonly #contents = new Map<number, EventContent>();

  push({ id, key, position, table, transaction, checksum, filtered, content }: HistoryEntry): void {
    if ((this.end + 1 - this.#baseEntry) * FIELDS > this.#numbers.length) this.#moveNumbers();
    const numbers = this.#numbers;
    const at = (this.end - this.#baseEntry) * FIELDS;
    let text = '';
    numbers[at + FIELD.id] = (text += id).length;
    numbers[at + FIELD.key] = (text += key).length;
    numbers[at + FIELD.position] = (text += position).length;
    numbers[at + FIELD.table] = (text += table).length;
    numbers[at + FIELD.transaction] = (text += transaction.id).length;
    numbers[at + FIELD.commitTime] = (text += transaction.commitTime).length;
    text += transaction.statementTime ?? '';
    // UTF-16 preserves unpaired surrogates.
    const isWide = WIDE.test(text);
    const bytes = isWide ? 2 * text.length : text.length;
    if (this.#endByte + bytes - this.#baseByte > this.#texts.length) this.#moveTexts(bytes);
    this.#texts.write(text, this.#endByte - this.#baseByte, isWide ? 'utf16le' : 'latin1');
    numbers[at + FIELD.ordinal] = transaction.ordinal;
    numbers[at + FIELD.checksum] = checksum;
    numbers[at + FIELD.filtered] = Number(filtered === true);
    numbers[at + FIELD.handledAt] = numbers[at + FIELD.ignored] = 0;
    numbers[at + FIELD.isWide] = Number(isWide);
    numbers[at + FIELD.from] = this.#endByte;
    numbers[at + FIELD.to] = this.#endByte += bytes;
    if (content !== null) this.#contents.set(this.end, content);
    this.end += 1;
  }

  /** @param at Unix milliseconds, or 0 if the time is unknown */
  setOutcome(entry: number, at: number, ignored: boolean): void {
    this.setHandledAt(entry, at);
    this.#numbers[(entry - this.#baseEntry) * FIELDS + FIELD.ignored] = Number(ignored);
  }

  /** Rounded up, so that no event seems to be handled before its commit. */
  setHandledAt(entry: number, at: number): void {
    this.#numbers[(entry - this.#baseEntry) * FIELDS + FIELD.handledAt] = Math.ceil(at / 1_000);
  }

  /** A new object at each call. */
  get(entry: number): HistoryEntry {
    invariant(entry >= this.first && entry < this.end, 'an entry was read after it had left the queue');
    const text = this.#texts.toString(
      this.#field(entry, FIELD.isWide) === 1 ? 'utf16le' : 'latin1',
      this.#field(entry, FIELD.from) - this.#baseByte,
      this.#field(entry, FIELD.to) - this.#baseByte,
    );
    const idEnd = this.#field(entry, FIELD.id);
    const keyEnd = this.#field(entry, FIELD.key);
    const positionEnd = this.#field(entry, FIELD.position);
    const tableEnd = this.#field(entry, FIELD.table);
    const transactionEnd = this.#field(entry, FIELD.transaction);
    const timeEnd = this.#field(entry, FIELD.commitTime);
    const id = text.slice(tableEnd, transactionEnd);
    // `Math.trunc` turns the array's double into a small integer. A double would change V8's hidden class of every
    // transaction, and a source that is already optimized would go on creating the old class: 2 µs to convert each.
    const ordinal = Math.trunc(this.#field(entry, FIELD.ordinal));
    const commitTime = text.slice(transactionEnd, timeEnd);
    const found = {
      id: text.slice(0, idEnd),
      key: text.slice(idEnd, keyEnd),
      position: text.slice(keyEnd, positionEnd),
      table: text.slice(positionEnd, tableEnd),
      // Two literals, because the results of a spread would have further hidden classes.
      transaction:
        timeEnd === text.length
          ? { id, ordinal, commitTime }
          : { id, ordinal, commitTime, statementTime: text.slice(timeEnd) },
      checksum: this.#field(entry, FIELD.checksum),
      content: this.#contents.size === 0 ? null : (this.#contents.get(entry) ?? null),
      handledAt: Math.trunc(this.#field(entry, FIELD.handledAt)),
      ignored: this.#field(entry, FIELD.ignored) === 1,
    };
    return this.#field(entry, FIELD.filtered) === 1 ? { ...found, filtered: true } : found;
  }

  idOf(entry: number): string {
    const from = this.#field(entry, FIELD.from) - this.#baseByte;
    const length = this.#field(entry, FIELD.id);
    return this.#field(entry, FIELD.isWide) === 1
      ? this.#texts.toString('utf16le', from, from + 2 * length)
      : this.#texts.toString('latin1', from, from + length);
  }

  /** The entries from the first number to before the second. The list is valid until they are dropped. */
  range(from: number, to: number): EntryList {
    return new Range(this, from, to);
  }

  /** Frees the content of the entries before this one, and returns its size. */
  dropContentBefore(entry: number): number {
    let bytes = 0;
    for (const [number, content] of this.#contents) {
      if (number >= entry) break;
      bytes += content.bytes;
      this.#contents.delete(number);
    }
    return bytes;
  }

  #field(entry: number, field: number): number {
    return this.#numbers[(entry - this.#baseEntry) * FIELDS + field] ?? 0;
  }

  /**
   * Moves the entries that are still queued to the start of the buffer, or of a larger one if that would leave less
   * than a third free.
   */
  #moveNumbers(): void {
    const [from, to] = [this.first - this.#baseEntry, this.end - this.#baseEntry];
    const kept = this.#numbers.subarray(from * FIELDS, to * FIELDS);
    if (1.5 * kept.length > this.#numbers.length) this.#numbers = new Float64Array(2 * kept.length);
    this.#numbers.set(kept);
    this.#baseEntry = this.first;
  }

  #moveTexts(more: number): void {
    const firstByte = this.first < this.end ? this.#field(this.first, FIELD.from) : this.#endByte;
    const kept = this.#texts.subarray(firstByte - this.#baseByte, this.#endByte - this.#baseByte);
    const needed = kept.length + more;
    if (1.5 * needed > this.#texts.length) this.#texts = Buffer.allocUnsafe(2 * needed);
    this.#texts.set(kept);
    this.#baseByte = firstByte;
  }
}

class Range implements EntryList {
  readonly length: number;
  readonly #queue: EntryQueue;
  readonly #from: number;

  constructor(queue: EntryQueue, from: number, to: number) {
    this.#queue = queue;
    this.#from = from;
    this.length = Math.max(0, to - from);
  }

  at(index: number): HistoryEntry | undefined {
    const offset = index < 0 ? this.length + index : index;
    return offset >= 0 && offset < this.length ? this.#queue.get(this.#from + offset) : undefined;
  }

  /** Unlike an array's, it takes no negative index. */
  slice(from: number, to = this.length): EntryList {
    return new Range(this.#queue, this.#from + from, this.#from + Math.min(to, this.length));
  }

  idsAmong(ids: Pick<ReadonlySet<string>, 'has' | 'size'>): string[] {
    const found: string[] = [];
    for (let index = 0; index < this.length && ids.size > 0; index += 1) {
      const id = this.#queue.idOf(this.#from + index);
      if (ids.has(id)) found.push(id);
    }
    return found;
  }

  *[Symbol.iterator](): Iterator<HistoryEntry> {
    for (let index = 0; index < this.length; index += 1) yield this.#queue.get(this.#from + index);
  }
}
