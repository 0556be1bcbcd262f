import { z } from 'zod';

export interface Codec<T> {
  encode(value: T): string;
  /** Throws if the text is malformed. */
  decode(text: string): T;
}

/** How a list is divided into pages. */
export interface Paging<Item> {
  /** The most items of a page. */
  readonly size: number;
  /** A page ends early once the `lengthOf` of its items adds up to this. By default that is the length of their JSON. */
  readonly length?: number;
  lengthOf?(item: Item): number;
  /**
   * Each page is numbered by the index of its first item, instead of 0, 1, 2. A new page also begins at each multiple
   * of `size`. With a size of 500, and a first page that ends early after 120 items, the pages are 0, 120, 500 and so
   * on.
   */
  readonly isNumberedByItem?: true;
}

/** A kind of record. `Note` or `Item` is `never` if it has no note or no pages. */
export interface Kind<Note, Item> {
  readonly name: string;
  readonly note: Codec<Note>;
  readonly item: Codec<Item>;
  readonly page: Paging<Item>;
}

export type Frozen<T> = { readonly [Field in keyof T]: Frozen<T[Field]> };
export type NoteOf<K extends Kind<unknown, unknown>> = ReturnType<K['note']['decode']>;
export type ItemOf<K extends Kind<unknown, unknown>> = ReturnType<K['item']['decode']>;

export function kind<N = never, I = never>(name: string, parts: Partial<Kind<N, I>> = {}): Kind<N, I> {
  const none = json<never>(z.never());
  return { name, note: none, item: none, page: { size: Infinity }, ...parts };
}

export const TEXT: Codec<string> = { encode: (text) => text, decode: (text) => text };

const [time, digits] = [z.string().regex(/^(?:\d{4}-\d\d-\d\dT|$)/), z.string().regex(/^\d+$/)];

/** ISO 8601, or empty. Such times are compared as text. */
export const TIME: Codec<string> = { ...TEXT, decode: (text) => time.parse(text) };

/** Null is the empty text. */
export const COUNT: Codec<number | null> = {
  encode: (count) => String(count ?? ''),
  decode: (text) => (text === '' ? null : Number(digits.parse(text))),
};

/**
 * JSON that is validated with a schema. The parsed value is returned instead of the schema's output, which would drop
 * unknown fields and reorder the others. A note that is read and written back must keep both.
 */
export function json<T>(schema: z.ZodType<T> | z.ZodType<Partial<T>>): Codec<Frozen<T>> {
  return {
    encode: (value) => JSON.stringify(value),
    decode(text) {
      const value = JSON.parse(text) as Frozen<T>;
      schema.parse(value);
      return value;
    },
  };
}

/**
 * Makes a malformed record count as absent, so that the next write replaces it. Only for records whose loss cannot
 * change a verdict.
 */
export function orNull<T>(codec: Codec<T>): Codec<T | null> {
  return {
    ...codec,
    decode(text) {
      try {
        return codec.decode(text);
      } catch {
        return null;
      }
    },
  };
}
