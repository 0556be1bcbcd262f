import { z } from 'zod';

export interface Codec<T> {
  encode(value: T): string;
  /** Throws if the text is malformed. */
  decode(text: string): T;
}

/** Where the pages of a list end. */
export interface Paging<Item> {
  /** The most items of a page. */
  readonly size: number;
  /** A page ends early once the `lengthOf` of its items adds up to this. By default that is the length of their JSON. */
  readonly length?: number;
  lengthOf?(item: Item): number;
  /** A page has the index of its first item as its number, and one begins at each multiple of `size`. */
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

/** The schema only checks. Its output would drop unknown fields and reorder the others, which a rewritten note must keep. */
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

/** For a record on which no judgement depends. A malformed one counts as absent, and the next write replaces it. */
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
