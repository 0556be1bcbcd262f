import { pagesOf } from '@strandline/core';
import { CHUNK, chunksOf, LIST } from '../database/chunks.js';
import type { Value } from '../database/dialect.js';
import { insertRows } from '../database/multi-row.js';
import { integerOf } from '../database/row.js';
import type { Field, Places } from './places.js';
import {
  HASH_BITS,
  hashOf,
  PostingWriter,
  readPostings,
  type OnPosting,
  type SegmentHashes,
} from './postings.js';
import { ENTRY_COLUMNS, ORDINALS } from './schema.js';
import type { Scope } from './scope.js';

/*
 * Finds the chunks that have an id or key. A B-tree would cost an insert for each event, and a filter for each segment would make a
 * search read in proportion to the history. This is a buffer tree for each field, whose rows are only appended and deleted.
 *
 * A node has the hashes that begin with its path, four bits for each level. A complete segment adds one row of postings to each child of
 * the root. A node that has collected 16 rows divides them among its children in the same way. So a posting is written once for each
 * level, and a search reads about eight rows for each: three levels hold 16 million events, and five hold 4 billion.
 *
 * A row belongs to the newest segment that it refers to, and expires with it. Postings only move down, so a search that reads parents
 * before their children needs no lock.
 */

const LEVEL_BITS = 4;
const CHILDREN = 2 ** LEVEL_BITS;
const DEPTH = 5;
/** The most that a node passes on at once. Only a key that is in most chunks makes rows this large. */
const PASSED_BYTES = 256 * 1_024;

/** A node's number is that of its parent times 16, plus the next four bits of the hash. */
const ROOTS: Readonly<Record<Field, number>> = { key: 2, id: 3 };
/** This node has an empty row for the segment that is still open. It has no postings yet, so every search reads it. */
const OPEN = 0;

interface NodeRow {
  readonly node: number;
  readonly segment: number;
  readonly data: Buffer;
}

/** Postings on their way to the children of a node. */
interface Batch {
  readonly node: number;
  readonly segment: number;
  readonly postings: (onPosting: OnPosting) => void;
}

export class HashIndex {
  readonly #scope: Scope;

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  /** Adds the chunks after a segment that may have one of the texts. Some may have expired. */
  async locate(field: Field, texts: readonly string[], after: number, places: Places): Promise<void> {
    const hashes = new Set(texts.map((text) => hashOf(field, text)));
    const nodes = new Set([OPEN]);
    for (let level = 1; level <= DEPTH; level += 1)
      for (const hash of hashes) nodes.add((ROOTS[field] << (LEVEL_BITS * level)) | (hash >>> bitsAt(level)));
    const onPosting: OnPosting = (hash, segment, chunk) => {
      if (hashes.has(hash) && segment > after) places.add(segment, ORDINALS.chunks + chunk);
    };
    for (const some of chunksOf([...nodes], LIST)) {
      for (const row of await this.#rows(some, after)) {
        if (row.node === OPEN) places.addWhole(row.segment);
        else postingsOf(row, onPosting);
      }
    }
  }

  /** The segments without postings. There is at most one. */
  async open(): Promise<number[]> {
    return (await this.#rows([OPEN])).map(({ segment }) => segment);
  }

  async markOpen(segment: number): Promise<void> {
    await this.#insert([{ node: OPEN, segment, data: Buffer.alloc(0) }]);
  }

  /** Adds the postings of a complete segment, and passes on those of at most one node on each level, which keeps up with them. */
  async add(segment: number, hashes: SegmentHashes, wasOpen: boolean): Promise<void> {
    if (wasOpen) await this.#delete([{ node: OPEN, segment }]);
    let batches: Batch[] = (['key', 'id'] as const).map((field) => ({
      node: ROOTS[field],
      segment,
      postings(onPosting) {
        hashes.postings(field, segment, onPosting);
      },
    }));
    for (let level = 1; batches.length > 0; level += 1) {
      await this.#insert(batches.flatMap((batch) => divide(batch, bitsAt(level))));
      batches = level === DEPTH ? [] : await this.#take(await this.#fullestChildren(batches));
    }
  }

  /** For each node, the child with the most rows, if it has enough to pass them on. */
  async #fullestChildren(parents: readonly Batch[]): Promise<number[]> {
    const children = parents.flatMap(({ node }) =>
      Array.from({ length: CHILDREN }, (_, n) => node * CHILDREN + n),
    );
    const { rows } = await this.#scope.session.run(
      `select ordinal ${this.#from(children)} group by ordinal having count(*) >= ? order by count(*) desc, ordinal`,
      [CHILDREN],
    );
    const full = rows.map((row) => integerOf(row, 'ordinal') - ORDINALS.nodes);
    return parents.flatMap(({ node }) => full.find((child) => child >> LEVEL_BITS === node) ?? []);
  }

  /** Deletes rows of the nodes, and returns their postings. */
  async #take(nodes: readonly number[]): Promise<Batch[]> {
    if (nodes.length === 0) return [];
    const rows = await this.#rows(nodes);
    const most = Math.min(PASSED_BYTES, (this.#scope.session.maxValueBytes ?? Infinity) / 2);
    const taken = nodes.map((node) => {
      const own = rows.filter((row) => row.node === node).sort((a, b) => a.segment - b.segment);
      return { node, rows: pagesOf(own, ({ data }) => data.length, most, CHUNK)[0] ?? [] };
    });
    await this.#delete(taken.flatMap((one) => one.rows));
    return taken.map(({ node, rows: own }) => ({
      node,
      segment: own.at(-1)?.segment ?? 0,
      postings(onPosting) {
        for (const row of own) postingsOf(row, onPosting);
      },
    }));
  }

  async #rows(nodes: readonly number[], after = 0): Promise<NodeRow[]> {
    const sql = `select segment, ordinal, data ${this.#from(nodes)} and segment > ?`;
    return (await this.#scope.session.run(sql, [after])).rows.map((row) => ({
      node: Math.max(OPEN, integerOf(row, 'ordinal') - ORDINALS.nodes),
      segment: integerOf(row, 'segment'),
      data: row['data'] as Buffer,
    }));
  }

  /** The sums keep a planner from preferring the index of these columns. */
  #from(nodes: readonly number[]): string {
    const keys = nodes.map((node) => this.#keyOf(node));
    return `${this.#scope.fromHashes('key', keys)} and id_hash + 0 = ${String(this.#scope.pipeline)}
      and ordinal + 0 not between 0 and ${String(ORDINALS.nodes)}`;
  }

  #insert(rows: readonly NodeRow[]): Promise<void> {
    const { session, entries, pipeline } = this.#scope;
    const valuesOf = ({ node, segment, data }: NodeRow): Value[] => [
      segment,
      ordinalOf(node),
      this.#keyOf(node),
      pipeline,
      data,
      null,
    ];
    return insertRows(session, entries, ENTRY_COLUMNS, rows.map(valuesOf));
  }

  async #delete(rows: readonly Omit<NodeRow, 'data'>[]): Promise<void> {
    const { session, entries } = this.#scope;
    const sql = `delete from ${entries} where ${rows.map(() => '(segment = ? and ordinal = ?)').join(' or ')}`;
    await session.run(
      sql,
      rows.flatMap(({ node, segment }) => [segment, ordinalOf(node)]),
    );
  }

  /** The `key_hash` of a node's rows. Pipelines that share the table get ranges that are far apart. */
  #keyOf(node: number): number {
    return (Math.imul(this.#scope.pipeline, 0x9e37_79b1) + node) | 0;
  }
}

/** The bits of a hash that the path to a node of this level leaves open. */
function bitsAt(level: number): number {
  return HASH_BITS - LEVEL_BITS * level;
}

function ordinalOf(node: number): number {
  return node === OPEN ? ORDINALS.open : ORDINALS.nodes + node;
}

/** A row for each child that gets a posting. */
function divide({ node, segment, postings }: Batch, bits: number): NodeRow[] {
  const writers = Array.from({ length: CHILDREN }, () => new PostingWriter(segment, bits));
  postings((hash, of, chunk) => writers[(hash >>> bits) % CHILDREN]?.add(hash, of, chunk));
  return writers.flatMap(({ out }, n) =>
    out.length === 0 ? [] : { node: node * CHILDREN + n, segment, data: out.bytes },
  );
}

function postingsOf({ node, segment, data }: NodeRow, onPosting: OnPosting): void {
  // Both roots have two bits.
  const pathBits = 30 - Math.clz32(node);
  readPostings(data, segment, node & ((1 << pathBits) - 1), HASH_BITS - pathBits, onPosting);
}
