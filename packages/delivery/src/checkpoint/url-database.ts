import type { UrlDatabase } from '@strandline/core';
import { recordsOf } from '../support/progress.js';
import type { SavedProgress } from './progress.js';

/* The record of the database in the owner's URL, by which `identity/rules/shared-environment.ts` tells environments apart. */

export type Stored = Pick<SavedProgress, 'saved' | 'owner'>;

/**
 * The checkpoint comes first, because environments that share it often have offsets of their own. An offset that an operator has
 * placed has a record only after `--force`, and then overrides it.
 */
export function recordedDatabase({ saved, owner }: Stored): string | undefined {
  const { urlDatabase, checkpoint } = recordsOf(saved?.identity ?? {});
  const shared = recordsOf(owner?.checkpoint?.identity ?? {}).urlDatabase;
  return checkpoint === undefined ? (urlDatabase ?? shared) : (shared ?? urlDatabase);
}

/** Only the outbox's own database replaces a record. An owner that got in with a warning must not lock the rightful one out. */
export function databaseToRecord(database: UrlDatabase | undefined, stored: Stored): string | undefined {
  if (database === undefined) return undefined;
  return database.foreignTable === null ? database.name : (recordedDatabase(stored) ?? database.name);
}
