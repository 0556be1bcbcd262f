import type { DeadLetterDesk, DeadLetterStore } from '@strandline/core';
import { Database } from './database.js';
import { SqlDeadLetterDesk } from './desk.js';
import type { FeatureGroup } from './group-access.js';
import { HISTORY_GROUP } from './history/schema.js';
import { ID_LIST_GROUP } from './id-lists/sql-id-lists.js';
import { KEY_MAPPING_GROUP } from './key-mappings.js';
import { validate, type DeadLettersOptions, type ValidOptions } from './options.js';
import { STATE_GROUP } from './state/tables.js';
import { SqlDeadLetters } from './store.js';

/** Every group of tables beside the dead letters. */
const GROUPS: readonly FeatureGroup[] = [STATE_GROUP, HISTORY_GROUP, ID_LIST_GROUP, KEY_MAPPING_GROUP];

/**
 * The table in which a pipeline keeps the events that can't be handled, in Postgres, MySQL or MariaDB: the outbox's
 * own database, or another.
 *
 * @throws LettersError `LETTERS_CONFIG`
 */
export function deadLetters(options: DeadLettersOptions): DeadLetterStore {
  const valid = validate(options);
  return new SqlDeadLetters(new Database(valid, GROUPS), () => openDesk(valid));
}

/**
 * The operator's side of the same table, from any process.
 *
 * @throws LettersError `LETTERS_CONFIG`
 */
export function deadLetterDesk(options: DeadLettersOptions): DeadLetterDesk {
  return openDesk(validate(options));
}

function openDesk(options: ValidOptions): DeadLetterDesk {
  const { transactions, tables } = new Database(options);
  return new SqlDeadLetterDesk(transactions, tables);
}
