import type { IdListStore } from '@strandline/core';

export const PIPELINE = 'orders';

/** The id lists of one pipeline, in memory. Each call becomes a line, in which a random id is `<id>`. */
export class RecordingLists implements IdListStore {
  readonly calls: string[] = [];
  readonly #notes: Map<string, string>;
  readonly #pages = new Map<string, Map<number, readonly string[]>>();

  constructor(notes: Readonly<Record<string, string>> = {}) {
    this.#notes = new Map(Object.entries(notes));
  }

  prepare(): Promise<void> {
    return Promise.resolve();
  }

  notes(): Promise<ReadonlyMap<string, string>> {
    return this.#call('read notes', new Map(this.#notes));
  }

  setNote(_: string, list: string, note: string): Promise<void> {
    this.#notes.set(list, note);
    return this.#call(`${list} = ${note}`, undefined);
  }

  setPage(_: string, list: string, page: number, items: readonly string[]): Promise<void> {
    const pages = this.#pages.get(list) ?? new Map<number, readonly string[]>();
    this.#pages.set(list, pages.set(page, [...items]));
    const text = items.join(' ');
    const shown = text.length > 200 ? `${String(items.length)} items` : text;
    return this.#call(`${list}[${String(page)}] = ${shown}`, undefined);
  }

  page(_: string, list: string, page: number): Promise<readonly string[] | null> {
    return this.#call(`read ${list}[${String(page)}]`, this.#pages.get(list)?.get(page) ?? null);
  }

  remove(_: string, list: string): Promise<void> {
    this.#notes.delete(list);
    this.#pages.delete(list);
    return this.#call(`remove ${list}`, undefined);
  }

  #call<T>(line: string, result: T): Promise<T> {
    this.calls.push(line.replaceAll(/\b(?:[\da-f]{16}|[\da-f-]{36})\b/g, '<id>'));
    return Promise.resolve(result);
  }
}
