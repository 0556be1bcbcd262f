import type { OrderValues, Position } from '@strandline/core';
import type { OutboxTable } from '../options/outbox-options.js';
import type { KnownOrder } from '../table/known-order.js';
import { rowPosition, rowValues } from './snapshot-position.js';

export interface SortColumn {
  readonly name: string;
  readonly sqlName: string;
  readonly isNullable: boolean;
  readonly literal: (text: string) => string;
}

/** The columns that sort one table of a start snapshot, with NULL first, and the positions that they give to its rows. */
export class SnapshotSort {
  readonly #outbox: OutboxTable;
  /** The first value of each position, if a counter or a version sorts the rows. A migration can add one between two attempts. */
  readonly #label: readonly string[];
  readonly #fail: (problem: string, remedy: string) => Error;

  /** @param columns begin with those of the known order, and are unique together */
  constructor(
    outbox: OutboxTable,
    readonly known: KnownOrder,
    readonly columns: readonly SortColumn[],
    fail: (problem: string, remedy: string) => Error,
  ) {
    const configured = [outbox.id, ...(outbox.snapshotOrder ?? [])].map((name) => name.toLowerCase());
    this.#label = known.columns.flatMap((name) =>
      configured.includes(name.toLowerCase()) ? [] : `@by ${name}`,
    );
    this.#outbox = outbox;
    this.#fail = fail;
  }

  get names(): string {
    return this.columns.map(({ name }) => name).join(', ');
  }

  positionOf(values: OrderValues): Position {
    return rowPosition(this.#outbox, [...this.#label, ...values]);
  }

  /** The inverse of `positionOf`. Null for the start of the snapshot, and for a position in the log. */
  valuesOf(position: Position): OrderValues | null {
    const values = rowValues(this.#outbox, position);
    if (values === null) return null;
    const [first] = values;
    const label = first?.startsWith('@by ') === true ? first : undefined;
    if (label === this.#label[0] && values.length === this.#label.length + this.columns.length)
      return values.slice(this.#label.length);
    throw this.#fail(
      `The start snapshot of ${this.#outbox.table} cannot continue in the order of ${this.names}, because it began in another.`,
      "Until it has finished, set outbox.snapshotOrder to the columns by which it began, such as ['created_at', 'id']. docs/reference/upgrading.md#the-database lists those of the presets.",
    );
  }

  /**
   * The condition for rows after or before a row. The comparison is expanded, because (a, b) > (x, y) has no place for NULL, and MySQL
   * uses no index for it. The first column is also compared alone, for an index.
   */
  compared(row: OrderValues, comparison: '>' | '>=' | '<='): string {
    const strict = comparison === '<=' ? '<' : '>';
    const alternatives = this.columns.map((column, index) => {
      const equal = this.columns.slice(0, index).map((earlier, at) => term(earlier, '=', row[at]));
      const last = index === this.columns.length - 1 ? comparison : strict;
      return `(${[...equal, term(column, last, row[index])].join(' and ')})`;
    });
    const first = this.columns.slice(0, 1).map((column) => term(column, `${strict}=`, row[0]));
    return [...first, `(${alternatives.join(' or ')})`].join(' and ');
  }
}

function term(
  { sqlName, isNullable, literal }: SortColumn,
  comparison: '<' | '<=' | '=' | '>=' | '>',
  value: string | null = null,
): string {
  const isNull = `${sqlName} is null`;
  if (value === null)
    return { '<': 'false', '<=': isNull, '=': isNull, '>=': 'true', '>': `${sqlName} is not null` }[
      comparison
    ];
  const compared = `${sqlName} ${comparison} ${literal(value)}`;
  return isNullable && comparison.startsWith('<') ? `(${compared} or ${isNull})` : compared;
}
