import { LazyEvent, type KeyTypes, type OutboxEvent } from '@strandline/core';
import { z } from 'zod';

/** The tables that are saved, of those that were read last. */
const SAVED_TABLES = 32;
const saved = z.array(z.tuple([z.string(), z.record(z.string(), z.string())]));

/**
 * Finds the first event after a key column has changed its type. If a decimal gets another scale, the key `1.0` continues as `1.00`,
 * and nothing holds that back behind the events, dead letters or hold of `1.0`. Such a change can map the keys in any way, so
 * that event must wait until no key has anything left. The types are saved with the checkpoint, because dead letters and holds last.
 */
export class KeyTypeWatch {
  readonly #tables: Map<string, KeyTypes>;
  #latest: KeyTypes | undefined;
  #text: string | undefined;

  /** @param text an earlier session's */
  constructor(text: string | undefined) {
    this.#tables = new Map(text === undefined ? [] : saved.parse(JSON.parse(text)));
    this.#text = text;
  }

  get text(): string | undefined {
    if (this.#tables.size > 0) this.#text ??= JSON.stringify([...this.#tables].slice(-SAVED_TABLES));
    return this.#text;
  }

  /** The key column that may print its values differently from this event on. If there is one, call `adopt` before the admission. */
  changedColumn(event: OutboxEvent): string | undefined {
    const types = LazyEvent.keyTypesOf(event);
    if (types === undefined || types === this.#latest) return undefined;
    const before = this.#tables.get(event.table);
    if (types === before) return undefined;
    const column = Object.keys(types).find((name) => !keepsText(before?.[name], types[name]));
    if (column === undefined) this.adopt(event);
    return column;
  }

  adopt(event: OutboxEvent): void {
    this.#latest = LazyEvent.keyTypesOf(event);
    this.#tables.delete(event.table);
    this.#tables.set(event.table, this.#latest ?? {});
    this.#text = undefined;
  }
}

function keepsText(from: string | undefined, to: string | undefined): boolean {
  return from === undefined || from === to || (to === 'text' && ['integer', 'uuid'].includes(from));
}
