import type { DeadLetterStoreClient, DeadLetterStore } from '@strandline/core';
import { Database } from './database/database.js';
import { SqlDeadLetterAdmin } from './dead-letters/admin-client.js';
import type { FeatureGroup } from './database/group-access.js';
import { HISTORY_GROUP } from './history/schema.js';
import { ID_LIST_GROUP } from './state/id-lists.js';
import { KEY_MAPPING_GROUP } from './dead-letters/key-mappings.js';
import { DEAD_LETTER_GROUP } from './dead-letters/migrations.js';
import { tablesOf } from './dead-letters/tables.js';
import { validate, type DeadLettersOptions, type ValidOptions } from './database/options.js';
import { STATE_GROUP } from './state/tables.js';
import { SqlDeadLetters } from './store.js';

/** Every group of tables other than the dead letters. */
const GROUPS: readonly FeatureGroup[] = [STATE_GROUP, HISTORY_GROUP, ID_LIST_GROUP, KEY_MAPPING_GROUP];

/**
 * Creates the store for events that cannot be handled, in Postgres, MySQL or MariaDB. It can use the outbox's database
 * or another one.
 *
 * @throws LettersError `LETTERS_CONFIG` for invalid options.
 */
export function deadLetters(options: DeadLettersOptions): DeadLetterStore {
  return openStore(validate(options));
}

/** The store of a config without `deadLetters`. It creates its schema if the user may, so an administrator's URL needs no set-up. */
export function impliedStore(options: DeadLettersOptions): DeadLetterStore {
  return openStore({ ...validate(options), createsSchema: true });
}

function openStore(valid: ValidOptions): DeadLetterStore {
  return new SqlDeadLetters(new Database(valid, DEAD_LETTER_GROUP, GROUPS), () => openAdmin(valid));
}

function openAdmin(options: ValidOptions): DeadLetterStoreClient {
  const { transactions, namespace } = new Database(options, DEAD_LETTER_GROUP);
  return new SqlDeadLetterAdmin(transactions, tablesOf(namespace));
}
