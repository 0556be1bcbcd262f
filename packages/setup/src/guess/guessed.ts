import { openDocument, type JsonPath } from '@strandline/source-kit';
import type { ColumnFacts, TableFacts } from '../facts.js';
import type { MappedField } from '../field.js';
import { isBinary, kindOf, plain, type Kind } from './words.js';

/** A field that may have a role, with the confidence from 0 to 100. */
export interface Guessed {
  readonly field: MappedField;
  readonly weight: number;
}

/** A column, or a value inside the documents of a column. */
export interface Seen {
  readonly field: MappedField;
  readonly column: ColumnFacts;
  /** Empty for a column. */
  readonly path: JsonPath;
  /** The name of the column or of the JSON member. */
  readonly name: string;
  readonly plain: string;
  readonly kind: Kind;
  /** A constraint allows each value only once. */
  readonly isUnique: boolean;
  /** One for each sample row. */
  readonly values: readonly (string | null)[];
}

export interface SeenColumn extends Seen {
  /** The structured value in each sample row, or null. */
  readonly documents: readonly (object | null)[];
}

export function seenColumns(table: TableFacts): SeenColumn[] {
  const uniqueKeys = [table.primaryKey, ...(table.uniqueKeys ?? [])];
  return table.columns.map((column) => {
    const { name, type } = column;
    const values = (table.sample ?? []).map((row) => row[name] ?? null);
    const kind = kindOf(type);
    const mayHoldDocuments = kind === 'json' || kind === 'text' || kind === 'bytes';
    return {
      field: type === 'binary(16)' ? { column: name, as: 'uuid' } : name,
      column,
      path: [],
      name,
      plain: plain(name),
      kind,
      isUnique: uniqueKeys.some((key) => key.length === 1 && key[0] === name),
      values,
      documents: values.map((cell) =>
        cell === null || !mayHoldDocuments ? null : openDocument(contentOf(cell, column), 'exact'),
      ),
    };
  });
}

export function contentOf(cell: string, { type }: ColumnFacts): string | Buffer {
  return isBinary(type) ? Buffer.from(cell.slice(2), 'hex') : cell;
}

/** How many sample rows have a value that is not empty, and how many different values there are. */
export function spreadOf({ values }: Pick<Seen, 'values'>): {
  rows: number;
  filled: number;
  distinct: number;
} {
  const filled = values.filter((value) => value !== null && value !== '');
  return { rows: values.length, filled: filled.length, distinct: new Set(filled).size };
}

/** Whether the column's type or its sample says that it holds structured values. */
export function holdsDocuments({ kind, documents }: SeenColumn): boolean {
  return kind === 'json' || documents.some((document) => document !== null);
}

export function weightIn(
  names: Readonly<Record<string, number>>,
  { plain: name }: Pick<Seen, 'plain'>,
): number {
  return Object.hasOwn(names, name) ? (names[name] ?? 0) : 0;
}

/** The first guess with the highest weight; null if no weight is positive. */
export function best<T extends { readonly weight: number }>(guesses: readonly T[]): T | null {
  return guesses.reduce<T | null>(
    (found, guess) => (guess.weight > (found?.weight ?? 0) ? guess : found),
    null,
  );
}
