import type { KeyCollation } from '@strandline/core';
import { keyFields } from '@strandline/source-kit';
import { MysqlSourceError } from '../config/errors.js';
import type { MappedTable } from './table.js';

/** Letters that accent-insensitive collations equate with others, and that Unicode does not decompose. */
const EQUIVALENTS: Readonly<Record<string, string>> = {
  æ: 'ae',
  œ: 'oe',
  ø: 'o',
  đ: 'd',
  ð: 'd',
  ħ: 'h',
  ł: 'l',
  ς: 'σ',
};

/** Folds case, accents, width and trailing spaces. Dead letters store the result, so it must never change. */
export function foldKey(key: string): string {
  const lower = key.toLowerCase();
  if (!/[^ -~]/.test(key)) return lower.trimEnd();
  return lower
    .normalize('NFKD')
    .replaceAll(/[\p{Mn}\p{Cf}]/gu, '')
    .toUpperCase()
    .toLowerCase()
    .replaceAll(/[^ -~]/g, (letter) => EQUIVALENTS[letter] ?? letter)
    .trimEnd();
}

/** Null unless the collation equates spellings that are different keys to Strandline, and `foldKeys` is not set. */
export function keyCollation(tables: readonly MappedTable[]): KeyCollation | null {
  for (const { table, outbox } of tables.filter((one) => one.outbox.foldKeys === undefined))
    for (const { column } of keyFields(outbox).filter(({ path }) => path === undefined)) {
      const collation = table.collations.get(column.toLowerCase()) ?? '';
      if (!/_(ci|ai)(_|$)/.test(collation)) continue;
      return {
        fold: foldKey,
        conflict: ({ id, position }) =>
          new MysqlSourceError(
            'MYSQL_CONFIG',
            `The event ${id} could overtake events that have another spelling of its key, as 'a1' is of 'A1'. The collation ${collation} of the column ${column} treats such spellings as equal.`,
            'If they are one key, set foldKeys: true on the source, once no key is parked or held. If they are different keys, set foldKeys: false.',
            { position },
          ),
      };
    }
  return null;
}
