import type { IdListStore } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { COUNT, type Codec, type Kind, type Paging } from './kind.js';

type Batches<T> = AsyncIterable<readonly T[]> | Iterable<readonly T[]>;

/**
 * A snapshot of the notes of a pipeline's records, read in one query. A record consists of a note, which is one short
 * text, and of pages of items. `records.ts` lists the kinds.
 *
 * A note is decoded on first use, so a damaged one throws `HISTORY_CORRUPT` only in the code that needs it. Without a
 * store there are no records, and writes are dropped.
 */
export class Ledger {
  readonly #store: IdListStore | undefined;
  readonly #pipeline: string;
  readonly #notes: Map<string, string>;
  /** The decoded notes, by name. They are cached because the gap notes are read again for every step of the history. */
  readonly #decoded = new Map<string, unknown>();

  /** The table of the lists must exist. */
  static async read(store: IdListStore | undefined, pipeline: string): Promise<Ledger> {
    return new Ledger(store, pipeline, await store?.notes(pipeline));
  }

  private constructor(store: IdListStore | undefined, pipeline: string, notes?: ReadonlyMap<string, string>) {
    [this.#store, this.#pipeline, this.#notes] = [store, pipeline, new Map(notes)];
  }

  has(kind: Kind<unknown, unknown>, id = ''): boolean {
    return this.#notes.has(kind.name + id);
  }

  get<Note>(kind: Kind<Note, unknown>, id = ''): Note | null {
    const name = kind.name + id;
    const text = this.#notes.get(name);
    if (text === undefined) return null;
    if (!this.#decoded.has(name)) this.#decoded.set(name, decoded(kind.note, text, name));
    return this.#decoded.get(name) as Note;
  }

  /** The ids of the records of this kind that have a note. */
  ids({ name }: Kind<unknown, unknown>): string[] {
    return [...this.#notes.keys()].filter((one) => one.startsWith(name)).map((one) => one.slice(name.length));
  }

  /** The id and the note of each record of this kind. */
  each<Note>(kind: Kind<Note, unknown>): [string, Note][] {
    return this.ids(kind).map((id) => [id, this.get(kind, id) as Note]);
  }

  /**
   * Writes a note to the store and to this snapshot. Other writes do not update the snapshot, not even those through
   * `list`.
   */
  async set<Note>(kind: Kind<Note, unknown>, note: NoInfer<Note>, id = ''): Promise<void> {
    await this.list(kind, id).writeNote(note);
    this.#notes.set(kind.name + id, kind.note.encode(note));
    this.#decoded.delete(kind.name + id);
  }

  /**
   * The names of the records, also of unknown kinds, whose note or one of whose pages passes a test of its stored text.
   *
   * @param pageTest by a record's name; null if its pages need not be read
   */
  async search(
    noteTest: (note: string) => boolean,
    pageTest: (name: string) => ((page: readonly string[]) => boolean) | null,
  ): Promise<string[]> {
    const names: string[] = [];
    for (const [name, note] of this.#notes) {
      const test = pageTest(name);
      let isFound = noteTest(note);
      for (let number = 0; test !== null && !isFound; number += 1) {
        const page = (await this.#store?.page(this.#pipeline, name, number)) ?? null;
        if (page === null) break;
        isFound = test(page);
      }
      if (isFound) names.push(name);
    }
    return names;
  }

  list<Note, Item>(kind: Kind<Note, Item>, id = ''): PagedList<Note, Item> {
    return new PagedList(this.#store, this.#pipeline, kind, id);
  }
}

export type ListOf<K> = K extends Kind<infer Note, infer Item> ? PagedList<Note, Item> : never;

/**
 * One record in the store: its note and its pages. Each write is a statement of its own, and a failover can lose the last ones. So a
 * writer stores the pages first, and then the note that declares them complete.
 */
export class PagedList<Note, Item> {
  readonly #store: IdListStore | undefined;
  readonly #pipeline: string;
  readonly #kind: Kind<Note, Item>;
  readonly #id: string;
  readonly #name: string;

  constructor(store: IdListStore | undefined, pipeline: string, kind: Kind<Note, Item>, id = '') {
    [this.#store, this.#pipeline, this.#kind, this.#id] = [store, pipeline, kind, id];
    this.#name = kind.name + id;
  }

  async readNote(): Promise<Note | null> {
    return (await Ledger.read(this.#store, this.#pipeline)).get(this.#kind, this.#id);
  }

  async writeNote(note: Note): Promise<void> {
    await this.#store?.setNote(this.#pipeline, this.#name, this.#kind.note.encode(note));
  }

  /** Ends early at a missing page. */
  async *pages(count = Infinity): AsyncGenerator<readonly Item[]> {
    for (let number = 0; number < count; number += 1) {
      const page = await this.#page(number);
      if (page === null) return;
      yield page;
    }
  }

  /** The items of the first `pages` pages. Missing pages are skipped. */
  async items(pages: number): Promise<Item[]> {
    const items: Item[] = [];
    for (let number = 0; number < pages; number += 1) items.push(...((await this.#page(number)) ?? []));
    return items;
  }

  /** The items from an index to the end of its page. Null if that page is missing. */
  async from(index: number): Promise<readonly Item[] | null> {
    const { size, isNumberedByItem = false } = this.#kind.page;
    // The index is usually the first of a page, so that page is tried first. The loop below would read all the short
    // pages before it again.
    const exact = isNumberedByItem && index % size > 0 ? await this.#page(index) : null;
    if (exact !== null) return exact;
    for (let first = index - (index % size); ;) {
      const page = await this.#page(isNumberedByItem ? first : first / size);
      if (page === null) return null;
      if (!isNumberedByItem || first + page.length > index) return page.slice(index - first);
      first += page.length;
    }
  }

  /** Each batch is a page, unless the kind has a page size. Resolves with the number of the next page. */
  async write(batches: Batches<Item>, number = 0): Promise<number> {
    const { page: paging, item: codec } = this.#kind;
    for await (const page of paging.size === Infinity ? batches : inPages(batches, paging)) {
      const texts = page.map((item) => codec.encode(item));
      await this.#store?.setPage(this.#pipeline, this.#name, number, texts);
      number += paging.isNumberedByItem ? page.length : 1;
    }
    return number;
  }

  /** Unlike `write`, it also stores a page without items. */
  async replacePage(number: number, items: readonly Item[]): Promise<void> {
    const texts = items.map((item) => this.#kind.item.encode(item));
    await this.#store?.setPage(this.#pipeline, this.#name, number, texts);
  }

  /** Deletes the note and the pages. */
  async remove(): Promise<void> {
    await this.#store?.remove(this.#pipeline, this.#name);
  }

  /** In a list of linked pages, the first item of a page is the number of the page before it, or 0. */
  async readLinked(this: PagedList<Note, string>, number: number): Promise<LinkedPage | null> {
    const page = await this.#page(number);
    return page && { previous: decoded(COUNT, page[0] ?? '', this.#name) ?? 0, items: page.slice(1) };
  }

  async writeLinked(this: PagedList<Note, string>, number: number, page: LinkedPage): Promise<void> {
    await this.write([[String(page.previous), ...page.items]], number);
  }

  async #page(number: number): Promise<readonly Item[] | null> {
    const texts = await this.#store?.page(this.#pipeline, this.#name, number);
    return texts?.map((text) => decoded(this.#kind.item, text, this.#name)) ?? null;
  }
}

/** By id, the first item of those of the records that have one. */
export async function firstItems<Item>(
  store: IdListStore,
  pipeline: string,
  { name, item }: Kind<unknown, Item>,
  ids: readonly string[],
): Promise<Map<string, Item>> {
  const lists = ids.map((id) => name + id);
  const pages = lists.length === 0 ? undefined : await store.firstPages?.(pipeline, lists);
  const found = new Map<string, Item>();
  for (const list of lists) {
    const [text] = (pages ? pages.get(list) : await store.page(pipeline, list, 0)) ?? [];
    if (text !== undefined) found.set(list.slice(name.length), decoded(item, text, list));
  }
  return found;
}

interface LinkedPage {
  readonly previous: number;
  readonly items: readonly string[];
}

/** Yields each page as soon as it is full. */
export async function* inPages<T>(batches: Batches<T>, paging: Paging<T>): AsyncGenerator<readonly T[]> {
  const { size, length: maxLength = Infinity, isNumberedByItem = false } = paging;
  let [page, length, total] = [[] as T[], 0, 0];
  for await (const items of batches)
    for (const item of items) {
      page.push(item);
      total += 1;
      if (maxLength < Infinity) length += paging.lengthOf?.(item) ?? JSON.stringify(item).length;
      if ((isNumberedByItem ? total : page.length) % size > 0 && length < maxLength) continue;
      yield page;
      [page, length] = [[], 0];
    }
  if (page.length > 0) yield page;
}

/** The error has no cause, because that would quote the text, which can have keys and payloads. */
function decoded<T>(codec: Codec<T>, text: string, name: string): T {
  try {
    return codec.decode(text);
  } catch {
    throw new PipelineError(
      'HISTORY_CORRUPT',
      `The record "${name}" of this pipeline is damaged, or is from a newer release.`,
      'Run the release that wrote it, or restore the rows with that list_name from a backup of the table of id lists (by default strandline_id_lists).',
    );
  }
}
