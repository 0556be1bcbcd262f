import type { RememberedId } from '@strandline/core';
import { chunksOf } from '../database/chunks.js';
import type { Row } from '../database/dialect.js';
import { insertInto, marks as placeholders } from '../database/insert.js';
import { runForList } from '../database/multi-row.js';
import { integerOf } from '../database/row.js';
import { ID_CHUNK, ID_COLUMNS, IdMarks, idsOf, KINDS } from './id-marks.js';
import { bySlot, LAST_SLOT, PAGE_BYTES, pagesOf, readPage, slotOf, type Page } from './id-pages.js';
import type { Scope } from './scope.js';

/** Pages that one statement reads. */
const PAGES = 50;

/**
 * The ids of rows that have outlived their entries, each with the checksum and the key stamp of its latest entry. There are as many as the outbox has
 * rows, so they are packed like the leaves of a B-tree: a row of the table of ids is one page, and its `id_hash` is the page's bound.
 * The primary key thus finds the page of a slot. A page splits when it is full, and joins the next one when it is nearly empty.
 *
 * Earlier releases wrote a row for each id. Such loose ids move into the pages and never back, so a reader, which takes no lock,
 * looks at them first. No id is in both.
 */
export class RememberedIds {
  readonly #scope: Scope;
  readonly #loose: IdMarks;

  constructor(scope: Scope) {
    this.#scope = scope;
    this.#loose = new IdMarks(scope, 'remembered');
  }

  /** Returns the marks of the ids that are remembered. */
  async among(ids: readonly string[]): Promise<RememberedId[]> {
    const found = new Map((await this.#loose.among(ids)).map((mark) => [mark.id, mark]));
    for await (const pages of this.#find(ids)) {
      for (const page of pages)
        for (const mark of readPage(page)) if (page.wanted.has(mark.id)) found.set(mark.id, mark);
    }
    return [...found.values()];
  }

  /** Has every id that is remembered throughout. One that is packed meanwhile can repeat. */
  async *all(): AsyncGenerator<RememberedId[]> {
    yield* this.#loose.pages();
    yield* this.#packed(null);
  }

  /** Lists the loose ids last. If `after` was one and has been forgotten, ids then repeat, where the other order would skip some. */
  async after(after: string | null, limit: number): Promise<string[]> {
    if (after !== null && (await this.#loose.among([after])).length > 0)
      return idsOf(await this.#loose.page(after, limit));
    let ids: string[] = [];
    for await (const page of this.#packed(after)) {
      ids = ids.concat(idsOf(page));
      if (ids.length >= limit) return ids.slice(0, limit);
    }
    return ids.concat(idsOf(await this.#loose.page(null, limit - ids.length)));
  }

  /** An id that is remembered already gets the new checksum and stamp. */
  add(marks: readonly RememberedId[]): Promise<void> {
    return this.#change(idsOf(marks), new Map(marks.map((mark) => [mark.id, mark])));
  }

  remove(ids: readonly string[]): Promise<void> {
    return this.#change(ids, new Map());
  }

  /** Moves some loose ids into the pages, and returns whether there were any. */
  async pack(): Promise<boolean> {
    const marks = await this.#loose.page(null, ID_CHUNK);
    await this.add(marks);
    return marks.length > 0;
  }

  /** Gives each id its new mark, or removes it if it has none. */
  async #change(ids: readonly string[], added: ReadonlyMap<string, RememberedId>): Promise<void> {
    if (ids.length === 0) return;
    if (!(await this.#loose.isEmpty())) await this.#loose.remove(ids);
    const displaced: RememberedId[] = [];
    for await (const pages of this.#find(ids)) {
      const written: Page[] = [];
      const deleted: number[] = [];
      const unstamped: number[] = [];
      for (const page of pages) {
        const { bound, wanted } = page;
        const kept = readPage(page).filter(({ id }) => !wanted.has(id));
        const marks = kept.concat([...wanted].flatMap((id) => added.get(id) ?? []));
        const parts = pagesOf(marks, bound);
        const isSparse = added.size === 0 && parts.every((part) => part.data.length < PAGE_BYTES / 3);
        if (isSparse) {
          deleted.push(bound);
          displaced.push(...marks);
        } else written.push(...parts);
        if (page.stamps !== null && (isSparse || parts.at(-1)?.stamps === null)) unstamped.push(bound);
      }
      await this.#delete('page', deleted);
      await this.#delete('stamps', unstamped);
      await this.#write(written);
    }
    // The next page has taken over the slots of a deleted one.
    await this.add(displaced);
  }

  async #delete(kind: 'page' | 'stamps', bounds: readonly number[]): Promise<void> {
    const { session, ids: table } = this.#scope;
    await runForList(
      session,
      (count) => `delete from ${table} where ${this.#isOf(kind)} and id_hash in (${placeholders(count)})`,
      bounds,
    );
  }

  async #write(pages: readonly Page[]): Promise<void> {
    const { session, pipeline, ids: table, isMysql } = this.#scope;
    const rows = pages.flatMap(({ bound, data, stamps }) => [
      [pipeline, KINDS.page, bound, data],
      ...(stamps === null ? [] : [[pipeline, KINDS.stamps, bound, stamps]]),
    ]);
    for (const chunk of chunksOf(rows)) {
      await session.run(
        `${insertInto(table, ID_COLUMNS, chunk.length)} ${this.#scope.orUpdate('pipeline, pending, id_hash')}
          event_id = ${isMysql ? 'values(event_id)' : 'excluded.event_id'}`,
        chunk.flat(),
      );
    }
  }

  /** The pages in which these ids belong, in order and each once. The caller may rewrite them before it takes the next ones. */
  async *#find(ids: readonly string[]): AsyncGenerator<(Page & { readonly wanted: Set<string> })[]> {
    const sorted = bySlot(ids.map((id) => ({ id, checksum: null })));
    for (let [next, count] = [0, 1]; next < sorted.length;) {
      const probes = sorted.slice(next, next + count).map(({ slot }) => slot);
      const pages = await this.#select(probes.map((slot) => this.#following(slot, 1)).join(' union all '));
      // The slots above every bound begin a new page.
      if (pages.length < probes.length) pages.push({ bound: LAST_SLOT, data: Buffer.alloc(0), stamps: null });
      const found = pages.flatMap((page) => {
        const from = next;
        while ((sorted[next]?.slot ?? Infinity) <= page.bound) next += 1;
        return next === from ? [] : { ...page, wanted: new Set(idsOf(sorted.slice(from, next))) };
      });
      // Neighbouring ids share a page, which every further probe would return again. Scattered ones need a probe each.
      count = Math.min(PAGES, 2 * found.length);
      yield found;
    }
  }

  /** In the order of `bySlot`. It continues by slot, so pages may split and join meanwhile. */
  async *#packed(after: string | null): AsyncGenerator<RememberedId[]> {
    const start = after === null ? -1 : slotOf(after);
    for (let from = start; from <= LAST_SLOT;) {
      const pages = await this.#select(this.#following(from, PAGES));
      const marks = bySlot(pages.flatMap(readPage))
        .filter(({ id, slot }) => slot >= from && (slot > start || id > (after ?? '')))
        .map(({ id, checksum, stamp }) => (stamp === undefined ? { id, checksum } : { id, checksum, stamp }));
      if (marks.length > 0) yield marks;
      from = (pages.at(-1)?.bound ?? LAST_SLOT) + 1;
    }
  }

  /** Selects the page of a slot and those after it. One statement reads a page and its stamps, so that they fit. */
  #following(slot: number, limit: number): string {
    const { ids: table } = this.#scope;
    const stamps = `select s.event_id from ${table} s where ${this.#isOf('stamps')} and s.id_hash = p.id_hash`;
    return `(select id_hash, event_id, (${stamps}) as stamps from ${table} p
      where ${this.#isOf('page')} and id_hash >= ${String(slot)} order by id_hash limit ${String(limit)})`;
  }

  #isOf(kind: 'page' | 'stamps'): string {
    return `pipeline = ${String(this.#scope.pipeline)} and pending = ${String(KINDS[kind])}`;
  }

  async #select(sql: string): Promise<Page[]> {
    const { rows } = await this.#scope.session.run(sql);
    const pageOf = (row: Row): Page => ({
      bound: integerOf(row, 'id_hash'),
      data: row['event_id'] as Buffer,
      stamps: row['stamps'] as Buffer | null,
    });
    return rows.map(pageOf).sort((a, b) => a.bound - b.bound);
  }
}
