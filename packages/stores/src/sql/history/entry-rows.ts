import { integerText, type HistoryEntry } from '@strandline/core';
import { PACKET_OVERHEAD } from '../database/mysql-statements.js';
import { buffersArray, integerArray, slicesArray } from '../database/postgres-arrays.js';
import { ByteWriter } from './bytes.js';
import { writeEntry } from './entry-codec.js';
import type { Scope } from './scope.js';
import type { Segment } from './segments.js';

const COLUMNS = '(segment, ordinal, key_hash, id_hash, data, content)';

/** A segment before the new rows. */
type Start = Pick<Segment, 'base' | 'entries' | 'contentBytes'>;

/** New rows of one segment, inserted with as few statements as the server allows. */
export class EntryRows {
  /** Totals for the segment, including these rows. */
  entries: number;
  contentBytes: number;
  readonly #scope: Scope;
  readonly #segment: Start;
  readonly #data = new ByteWriter();
  /** Where each row's data begins, and where the last one ends. */
  readonly #bounds = [0];
  readonly #keyHashes: number[] = [];
  readonly #idHashes: number[] = [];
  /** Sparse: an entry without content has no element. */
  readonly #contents: (Buffer | undefined)[] = [];

  constructor(scope: Scope, segment: Start) {
    this.#scope = scope;
    this.#segment = segment;
    this.entries = segment.entries;
    this.contentBytes = segment.contentBytes;
  }

  add(entry: HistoryEntry): void {
    if (entry.content !== null) this.#addContent(Buffer.from(JSON.stringify(entry.content)));
    const before = this.#data.length;
    writeEntry(this.#data, entry, this.#segment.base);
    // Long keys count toward the statement's size, as payloads do.
    this.contentBytes += this.#data.length - before;
    this.#bounds.push(this.#data.length);
    this.#keyHashes.push(this.#scope.hash(entry.key));
    this.#idHashes.push(this.#scope.hash(entry.id));
    this.entries += 1;
  }

  async insert(segment: number): Promise<void> {
    await (this.#scope.isMysql ? this.#insertValues(segment) : this.#insertArrays(segment));
  }

  /** Content that the server cannot store is left out, or the offset could never pass its event. */
  #addContent(content: Buffer): void {
    if (content.length > (this.#scope.session.maxValueBytes ?? Infinity)) return;
    this.#contents[this.#keyHashes.length] = content;
    this.contentBytes += content.length;
  }

  /** Base64 is a third shorter than the driver's hexadecimal. Only a row that fills a packet is passed as values. */
  async #insertValues(id: number): Promise<void> {
    const { session, entries: table } = this.#scope;
    const { entries } = this.#segment;
    const insert = `insert into ${table} ${COLUMNS} values `;
    const capacity = (session.maxValueBytes ?? Infinity) - PACKET_OVERHEAD - Buffer.byteLength(insert);
    const hex = this.#data.bytes.toString('hex');
    let rows = '';
    for (const [index, keyHash] of this.#keyHashes.entries()) {
      const [from, to] = [this.#bounds[index] ?? 0, this.#bounds[index + 1] ?? 0];
      const content = this.#contents[index];
      const numbers = `${String(id)},${integerText(entries + index)},${integerText(keyHash)},${integerText(this.#idHashes[index] ?? 0)}`;
      const literal = content === undefined ? 'null' : `from_base64('${content.toString('base64')}')`;
      const row = `(${numbers},x'${hex.slice(2 * from, 2 * to)}',${literal})`;
      if (row.length > capacity) {
        await session.run(`${insert}(${numbers},?,?)`, [
          this.#data.bytes.subarray(from, to),
          content ?? null,
        ]);
      } else if (rows.length + row.length >= capacity && rows !== '') {
        await session.run(insert + rows);
        rows = row;
      } else rows += rows === '' ? row : `,${row}`;
    }
    if (rows !== '') await session.run(insert + rows);
  }

  /** Binary arrays are cheaper for both sides than a value for each row, and the server need not buffer them in a select list. */
  #insertArrays(id: number): Promise<unknown> {
    const { entries } = this.#segment;
    return this.#scope.session.run(
      `insert into ${this.#scope.entries} ${COLUMNS}
        select ?::int, generate_series(?::int, ?::int), unnest(?::int[]), unnest(?::int[]), unnest(?::bytea[]), unnest(?::bytea[])`,
      [
        id,
        entries,
        this.entries - 1,
        integerArray(this.#keyHashes),
        integerArray(this.#idHashes),
        slicesArray(this.#data.bytes, this.#bounds),
        // A shorter array is padded with nulls.
        buffersArray(this.#contents),
      ],
    );
  }
}
