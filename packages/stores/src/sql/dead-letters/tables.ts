import { advise, strandline } from '@strandline/core';
import { LettersError } from '../database/errors.js';
import { newerError } from '../database/migrate.js';
import { integerOf } from '../database/row.js';
import { tableName, type Namespace } from '../database/table-group.js';
import type { Transactions } from '../database/transactions.js';

/** The version of the dead-letter tables that this release reads and writes. */
export const VERSION = 2;

/** The qualified and quoted names of the dead-letter tables. */
export interface Tables extends Namespace {
  readonly letters: string;
  readonly keys: string;
  readonly owners: string;
}

export function tablesOf(namespace: Namespace): Tables {
  return {
    ...namespace,
    letters: tableName(namespace, 'dead_letters'),
    keys: tableName(namespace, 'parked_keys'),
    owners: tableName(namespace, 'letter_owners'),
  };
}

/** For reads that lock no owner row. Throws `LETTERS_SCHEMA` if the rows belong to another version. */
export async function checkVersion(transactions: Transactions, { owners, name }: Tables): Promise<void> {
  const [other] = await transactions.rows(
    `select version from ${owners} where version <> ? order by version desc limit 1`,
    [VERSION],
  );
  if (other !== undefined) throw versionError(name, integerOf(other, 'version'));
}

export function versionError(database: string, version: number): LettersError {
  if (version > VERSION) return newerError(`the dead-letter tables at ${database}`, version, VERSION);
  return new LettersError(
    'LETTERS_SCHEMA',
    `The dead-letter table at ${database} has version ${String(version)}, but this release requires version ${String(VERSION)}.`,
    advise`Run ${strandline('migrate', '--apply')}, or start the pipeline. Both migrate the tables and keep all dead letters.`,
  );
}
