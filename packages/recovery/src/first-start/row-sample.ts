import { createHash } from 'node:crypto';
import {
  isUndeliverable,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  type OutboxReader,
  type Source,
  type TableStamp,
} from '@strandline/core';
import { checksumOf, differs } from '@strandline/delivery';
import { rowsWithIds } from '../history/recorded-rows.js';
import type { SampledRow } from '../ledger/records.js';
import { stamped } from './stamped.js';

/*
 * A starting line lists the ids of the rows that the first start skips. If the line lists 1 to 9,000 and the table is
 * then truncated, new events get the ids 1, 2, 3, and would be skipped too.
 *
 * Storing a checksum of every row would reveal that, but would make the set-up slow. So the line keeps a sample: the
 * checksums of the oldest and the newest rows of each table. A counter that starts over reuses the oldest ids first,
 * and a counter that is set back reuses the newest.
 */

/** The rows to sample at each end of a table: `all` is divided among the tables, but each gets at least `least`. */
const EDGE = { all: 250, least: 4 };
/**
 * Milliseconds. A row's date depends on the server's offset from UTC, which daylight saving time changes by a multiple
 * of this. Dates that differ by such a multiple count as equal.
 */
const QUARTER_HOUR = 900_000;

/** Counts the ids of a scan, and keeps those at both ends of each table. */
export class Edges {
  rows = 0;
  /** The tables' id prefixes, longest first, because the table in `outbox` has an empty prefix that matches every id. */
  readonly #prefixes: readonly string[];
  readonly #size: number;
  readonly #tables = new Map<string, { readonly first: string[]; last: string[] }>();

  constructor(tables: readonly Pick<TableStamp, 'idPrefix'>[]) {
    this.#prefixes = tables.map(({ idPrefix }) => idPrefix).toSorted((a, b) => b.length - a.length);
    this.#size = Math.max(EDGE.least, Math.floor(EDGE.all / Math.max(1, tables.length)));
  }

  get ids(): string[] {
    return [...this.#tables.values()].flatMap(({ first, last }) => [...first, ...last]);
  }

  /** Passes the pages through. Each page must have the ids of a single table. */
  async *of(pages: AsyncIterable<readonly string[]>): AsyncGenerator<readonly string[]> {
    for await (const ids of pages) {
      const prefix = this.#prefixes.find((one) => ids[0]?.startsWith(one) === true) ?? '';
      const table = this.#tables.get(prefix) ?? { first: [], last: [] };
      this.#tables.set(prefix, table);
      const wanted = this.#size - table.first.length;
      table.first.push(...ids.slice(0, wanted));
      table.last = [...table.last, ...ids.slice(wanted)].slice(-this.#size);
      this.rows += ids.length;
      yield ids;
    }
  }
}

/** A hash of the mapping from rows to events. Checksums can be compared only under the same mapping. */
export function mappingOf({ keyMapping }: Pick<Source, 'keyMapping'>): string {
  const text = JSON.stringify([keyMapping?.description, keyMapping?.contents]);
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** A row that was deleted since the scan has only its id. */
export async function sampleOf(outbox: OutboxReader, ids: readonly string[]): Promise<SampledRow[]> {
  const dates = await stamped(outbox).dates(ids);
  const sample: SampledRow[] = [];
  for await (const [rows, from] of rowsWithIds(outbox, ids))
    for (const [index, row] of rows.entries()) {
      const id = ids[from + index] ?? '';
      const isRead = row !== null && !isUndeliverable(row);
      sample.push({
        id,
        checksum: row && (isRead ? checksumOf(row) : UNDELIVERABLE_CHECKSUM),
        key: isRead ? keyChecksumOf(row.key) : null,
        date: dates.get(id) ?? null,
      });
    }
  return sample;
}

/**
 * Compares the sample with the table. `reused` has the ids that other rows have taken, and `kept` those whose rows are
 * certainly the same. A row is `kept` only if its date is equal: equal contents are no proof, because a script can
 * write the same events again.
 */
export async function compareSample(
  outbox: OutboxReader,
  sample: readonly SampledRow[],
  isSameMapping: boolean,
): Promise<Record<'reused' | 'kept', string[]>> {
  const ids = sample.map(({ id }) => id);
  const dates = await stamped(outbox).dates(ids);
  const found = { reused: [] as string[], kept: [] as string[] };
  for await (const [rows, from] of rowsWithIds(outbox, ids))
    for (const [index, row] of rows.entries()) {
      const earlier = sample[from + index];
      if (row === null || earlier === undefined) continue;
      const { id, checksum, key, date } = earlier;
      const now = dates.get(id) ?? null;
      const isSameDate = date === null || now === null ? null : Math.abs(now - date) % QUARTER_HOUR < 0.001;
      const stamp = { keyChecksum: key ?? 0, committedAt: 0 };
      const isOther = isSameMapping && key !== null && differs({ checksum, stamp }, row);
      if (checksum === null || isOther || isSameDate === false) found.reused.push(id);
      else if (isSameDate === true) found.kept.push(id);
    }
  return found;
}

/**
 * A listed id that a new row has taken although no sampled row shows it. Suppose that the line lists 1 to 9,000, the rows above 5,000 are
 * deleted, and the counter is set back. The newest row, 5,001, then has a listed id, and is dated after all sampled rows.
 *
 * @param at the time of the set-up
 */
export async function reusedBelowSample(
  outbox: OutboxReader,
  sample: readonly SampledRow[],
  { at, stamps }: { readonly at: number; readonly stamps: readonly Pick<TableStamp, 'idPrefix'>[] },
  listed: AsyncIterable<readonly string[]>,
): Promise<string | null> {
  const edges = new Edges(stamps);
  for await (const _page of edges.of(stamped(outbox).snapshot()));
  const newest = Math.max(at, ...sample.map(({ date }) => date ?? 0));
  // Other ids do not come from a counter, and their sample need not have the newest rows.
  const counted = edges.ids.filter((id) => /(^|:)\d+$/.test(id));
  const dates = [...(await stamped(outbox).dates(counted))];
  const late = new Set(dates.flatMap(([id, date]) => (date > newest ? id : [])));
  if (late.size === 0) return null;
  for await (const ids of listed) {
    const reused = ids.find((id) => late.has(id));
    if (reused !== undefined) return reused;
  }
  return null;
}
