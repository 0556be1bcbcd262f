import { baseType, idLiteral } from '../protocol/values.js';

/** A range is read only if at least this share of its values is wanted. A row in a range costs a fraction of a search for one. */
const DENSITY = 1 / 8;
/** Integers in their only spelling, that a number holds exactly. */
const INTEGER = /^(?:0|-?[1-9]\d{0,14})$/;

/**
 * The condition that selects exactly the rows with these ids.
 *
 * The server searches its index anew for each value of a list, which takes four times as long as reading the row. So integers that lie
 * close together are read as a range. If the range has other values too, the list still filters it, and `+ 0` keeps the server
 * from searching for each.
 *
 * @param column the quoted name of a column whose type `isSearchable`
 */
export function amongIds(column: string, type: string, ids: readonly string[]): string {
  const list = (): string => `in (${ids.map(idLiteral(type)).join(', ')})`;
  if (!baseType(type).endsWith('int') || !ids.every((id) => INTEGER.test(id))) return `${column} ${list()}`;
  const values = new Float64Array(ids.map(Number)).sort();
  const [first = 0, last = 0] = [values[0], values.at(-1)];
  if (values.length < DENSITY * (last - first)) return `${column} ${list()}`;
  const range = `${column} between ${String(first)} and ${String(last)}`;
  return values.every((value, index) => value === first + index)
    ? range
    : `${range} and ${column} + 0 ${list()}`;
}
