import { deflateRawSync, inflateRawSync } from 'node:zlib';
import {
  isReusableId,
  keyStampOf,
  type EventContent,
  type HistoryEntry,
  type RememberedId,
} from '@strandline/core';
import type { Row } from '../database/dialect.js';
import { integerOf } from '../database/row.js';
import { MAX_TRAILER, outcomesIn, trailerOf } from './chunk-outcomes.js';
import { ChunkReader, ChunkWriter, type StoredEntry } from './chunk.js';
import { OLD_TIME, withDelay } from './commit-delay.js';
import { oldRowWith, readOldRow } from './old-rows.js';
import type { Ordinals } from './places.js';
import { ORDINALS } from './schema.js';
import type { Scope } from './scope.js';
import type { Segment } from './segments.js';

/** A row of entries: a chunk, or a single entry of an earlier release. */
export class EntryRow {
  readonly segment: Segment;
  readonly ordinal: number;
  readonly #row: Row;
  readonly #delay: number;

  constructor(segment: Segment, row: Row) {
    this.segment = segment;
    this.ordinal = integerOf(row, 'ordinal');
    this.#row = row;
    this.#delay = this.ordinal < ORDINALS.chunks ? OLD_TIME : integerOf(row, 'key_hash');
  }

  forEach(visit: (stored: StoredEntry) => void): void {
    const [data, { base }] = [this.#row['data'] as Buffer, this.segment];
    if (this.ordinal < ORDINALS.chunks) visit(readOldRow(data, integerOf(this.#row, 'bare') === 0, base));
    else for (const reader = new ChunkReader(data, base); reader.next();) visit(reader);
  }

  /** One of its entries, with the commit time, which `stored` alone does not know. */
  entry(stored: StoredEntry, content: EventContent | null = null): HistoryEntry {
    return withDelay(stored.entry(content), this.#delay);
  }

  /** They have content if it was selected. */
  entries(keys?: ReadonlySet<string>): HistoryEntry[] {
    const found: HistoryEntry[] = [];
    let contents: readonly string[] | undefined;
    let earlier = 0;
    this.forEach((stored) => {
      if (keys?.has(stored.key) !== false) {
        const json = stored.hasContent ? (contents ??= this.#contents())[earlier] : undefined;
        found.push(this.entry(stored, json === undefined ? null : (JSON.parse(json) as EventContent)));
      }
      if (stored.hasContent) earlier += 1;
    });
    return found;
  }

  /** All its entries, with `hasOldTime` where that applies. */
  markedEntries(): HistoryEntry[] {
    const entries = this.entries();
    return this.#delay === OLD_TIME ? entries.map((entry) => ({ ...entry, hasOldTime: true })) : entries;
  }

  /** In the order of its entries, and empty if they are unknown. The trailer must have been selected. */
  outcomes(): ReturnType<typeof outcomesIn> {
    return outcomesIn(trailerOf(this.#row['trailer'] as Buffer | null));
  }

  /** The column `content` without that of some entries. A chunk keeps their lines, because its entries are matched with them by number. */
  contentWithout(isErased: (stored: StoredEntry) => boolean): Buffer {
    const lines: string[] = [];
    const contents = this.#contents();
    this.forEach((stored) => {
      if (stored.hasContent) lines.push(isErased(stored) ? 'null' : (contents[lines.length] ?? 'null'));
    });
    return this.ordinal < ORDINALS.chunks
      ? Buffer.from(lines.join())
      : Buffer.concat([
          deflateRawSync(lines.join('\n'), { level: 1 }),
          trailerOf(this.#row['content'] as Buffer),
        ]);
  }

  /** The column `data` with other keys. */
  dataWith(keyOf: (entry: HistoryEntry) => string): Buffer {
    const [old] = this.ordinal < ORDINALS.chunks ? this.entries() : [];
    if (old !== undefined) return oldRowWith(this.#row['data'] as Buffer, keyOf(old));
    const writer = new ChunkWriter(this.segment.base);
    this.forEach((stored) => {
      const entry = stored.entry(null);
      writer.add({ ...entry, key: keyOf(entry) }, stored.hasContent);
    });
    return writer.out.bytes;
  }

  #contents(): readonly string[] {
    const content = this.#row['content'] as Buffer | null;
    if (content === null) return [];
    return (this.ordinal < ORDINALS.chunks ? content : inflateRawSync(content)).toString().split('\n');
  }
}

export type Part = readonly [segment: Segment, ordinals: Ordinals];

/** Whether to read the column `content`. `trailer` reads only the outcomes at its end. */
export type Content = boolean | 'trailer';

/** The rows in the order of segments and entries. A segment that has expired has none. */
export async function readRows(scope: Scope, parts: readonly Part[], content: Content): Promise<EntryRow[]> {
  if (parts.length === 0) return [];
  const conditions = parts.map(([{ id }, ordinals]) => {
    const among =
      ordinals === 'whole' ? `between 0 and ${String(ORDINALS.nodes)}` : `in (${[...ordinals].join()})`;
    return `(segment = ${String(id)} and ordinal ${among})`;
  });
  const trailer = `substring(content from greatest(1, length(content) - ${String(MAX_TRAILER)})) as trailer, `;
  const { rows } = await scope.session.run(
    `select segment, ordinal, key_hash, data, case when content is null then 1 else 0 end as bare,
      ${content === 'trailer' ? trailer : ''}${content === true ? '' : 'null as '}content
      from ${scope.entries} where ${conditions.join(' or ')}`,
  );
  const bySegment = new Map(parts.map(([{ id }]): [number, Row[]] => [id, []]));
  for (const row of rows) bySegment.get(integerOf(row, 'segment'))?.push(row);
  const found: EntryRow[][] = [];
  for (const [segment, ordinals] of parts.toSorted(([a], [b]) => a.id - b.id)) {
    const own = (bySegment.get(segment.id) ?? []).map((row) => new EntryRow(segment, row));
    // Rows that were located may have been converted to chunks since.
    const hasMoved = ordinals !== 'whole' && own.length < ordinals.size;
    found.push(hasMoved ? await rowsOf(scope, segment, content) : own.sort((a, b) => a.ordinal - b.ordinal));
  }
  return found.flat();
}

export function rowsOf(scope: Scope, segment: Segment, content: Content): Promise<EntryRow[]> {
  return readRows(scope, [[segment, 'whole']], content);
}

export async function entriesIn(
  scope: Scope,
  segment: Segment,
  content: boolean,
  marksOldTimes = false,
): Promise<HistoryEntry[]> {
  // `flatMap` would take as long as decoding them.
  return ([] as HistoryEntry[]).concat(
    ...(await rowsOf(scope, segment, content)).map((row) =>
      marksOldTimes ? row.markedEntries() : row.entries(),
    ),
  );
}

/** A segment's entries as they are remembered. No new row takes a UUID, so that needs no stamp. */
export function marksIn(rows: readonly EntryRow[]): RememberedId[] {
  const marks: RememberedId[] = [];
  for (const row of rows)
    row.forEach((stored) => {
      const { id, checksum } = stored;
      marks.push(
        isReusableId(id) ? { id, checksum, stamp: keyStampOf(stored.entry(null)) } : { id, checksum },
      );
    });
  return marks;
}

/** The lowest and highest ordinal among a segment's rows, of any kind. */
export async function ordinalsOf(
  { session, entries }: Scope,
  segment: number,
): Promise<readonly [number, number]> {
  const edge = (order: string): string =>
    `(select ordinal from ${entries} where segment = ${String(segment)} order by ordinal ${order} limit 1)`;
  const [row = {}] = (await session.run(`select ${edge('asc')} as lowest, ${edge('desc')} as highest`)).rows;
  return [integerOf(row, 'lowest'), integerOf(row, 'highest')];
}
