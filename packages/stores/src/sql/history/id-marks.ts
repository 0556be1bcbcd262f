import { chunksOf } from '../database/chunks.js';
import { marks } from '../database/insert.js';
import { hashOf } from '../database/text.js';
import { ByteReader, ByteWriter } from './bytes.js';
import type { Scope } from './scope.js';

/** Ids for each statement. */
export const ID_CHUNK = 1_000;
/** Seeking this many costs about as much as finding out that the set is empty. */
const FEW_IDS = 20;

/** The column `event_id`: the id, and then any checksums. Only a discarded or erased id can have several. */
export interface IdMark {
  readonly id: string;
  readonly checksum: number | null;
}

type Stored = [id: string, checksums: number[]];

export type MarkScope = Pick<Scope, 'session' | 'namespace' | 'ids' | 'pipeline'>;

export const ID_COLUMNS = ['pipeline', 'pending', 'id_hash', 'event_id'];

/** The values of the column `pending`. A page and its stamps have many ids: see `RememberedIds`. A story's row has JSON. */
export const KINDS = {
  remembered: 0,
  pending: 1,
  discarded: 2,
  page: 3,
  accepted: 4,
  stamps: 5,
  erased: 6,
  story: 7,
} as const;

/** A set of one pipeline's event ids, with a row for each: pending, discarded, erased or accepted by an operator, or remembered by an earlier release. */
export class IdMarks {
  readonly #scope: MarkScope;
  /** The values of `pipeline` and `pending`. */
  readonly #set: readonly [number, number];

  constructor(scope: MarkScope, kind: Exclude<keyof typeof KINDS, 'page' | 'stamps'>) {
    this.#scope = scope;
    this.#set = [scope.pipeline, KINDS[kind]];
  }

  /** An id that is in the set already keeps its checksums. */
  async add(ids: readonly string[], checksums?: ReadonlyMap<string, readonly number[]>): Promise<void> {
    const { session, namespace, ids: table } = this.#scope;
    for (const chunk of chunksOf(ids, ID_CHUNK)) {
      const out = new ByteWriter();
      const values = chunk.flatMap((id) => {
        const from = out.length;
        out.identifier(id);
        for (const checksum of checksums?.get(id) ?? []) out.uint32(checksum);
        return [...this.#set, wideHash(id), out.bytes.subarray(from)];
      });
      await session.run(namespace.dialect.insertNew(table, ID_COLUMNS, chunk.length), values);
    }
  }

  async remove(ids: readonly string[]): Promise<void> {
    for (const chunk of chunksOf(ids, ID_CHUNK))
      await this.#scope.session.run(`delete ${this.#where(`id_hash in (${marks(chunk.length)})`)}`, [
        ...this.#set,
        ...chunk.map(wideHash),
      ]);
  }

  /** Returns the marks of the ids that are in the set. */
  async among(ids: readonly string[]): Promise<IdMark[]> {
    return [...(await this.checksums(ids))].map(decodeIdMark);
  }

  /** The same with all their checksums. */
  async checksums(ids: readonly string[]): Promise<Map<string, number[]>> {
    const found: Stored[] = [];
    if (ids.length > FEW_IDS && (await this.isEmpty())) return new Map();
    for (const chunk of chunksOf(ids, ID_CHUNK))
      found.push(...(await this.#select(`id_hash in (${marks(chunk.length)})`, chunk.map(wideHash))));
    return new Map(found);
  }

  /** Most sets are empty, and one read is cheaper than seeking thousands of ids that are not there. */
  async isEmpty(): Promise<boolean> {
    return (await this.page(null, 1)).length === 0;
  }

  async page(after: string | null, limit: number): Promise<IdMark[]> {
    const from = after === null ? '-1' : wideHash(after);
    return (await this.#select('id_hash > ? order by id_hash limit ?', [from, limit])).map(decodeIdMark);
  }

  async *pages(): AsyncGenerator<IdMark[]> {
    for (let after: string | null = null; ;) {
      const page: IdMark[] = await this.page(after, 10 * ID_CHUNK);
      after = page.at(-1)?.id ?? null;
      if (after === null) return;
      yield page;
    }
  }

  async #select(condition: string, values: readonly (string | number)[]): Promise<Stored[]> {
    const sql = `select event_id ${this.#where(condition)}`;
    const { rows } = await this.#scope.session.run(sql, [...this.#set, ...values]);
    return rows.map((row) => {
      const input = new ByteReader(row['event_id'] as Buffer);
      const stored: Stored = [input.text(), []];
      while (!input.isDone) stored[1].push(input.uint32());
      return stored;
    });
  }

  #where(condition: string): string {
    return `from ${this.#scope.ids} where pipeline = ? and pending = ? and ${condition}`;
  }
}

function decodeIdMark([id, checksums]: Stored): IdMark {
  return { id, checksum: checksums[0] ?? null };
}

export function idsOf(page: readonly { readonly id: string }[]): string[] {
  return page.map(({ id }) => id);
}

/** 63 bits, as decimal text. Unlike the hash of an entry, it has to be unique. */
export function wideHash(id: string): string {
  return String(hashOf(id).readBigUInt64BE() >> 1n);
}
