import {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  databaseOf,
  givingUp,
  MOVED_HERE,
  parseIdentity,
  question,
  resetting,
  strandline,
  type OffsetSeed,
  type Remedy,
} from '@strandline/core';
import { PipelineError } from '../support/errors.js';
import { repairOf } from '../support/position.js';
import { recordsOf } from '../support/progress.js';

interface Stores {
  readonly name: string;
  readonly source: unknown;
  readonly deadLetters?: { readonly name: string } | undefined;
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
}

/**
 * For an offset that names a checkpoint, and a SQL store that has none.
 *
 * @param further answers that the caller knows to be possible
 */
export function lostStoreError(
  stores: Stores,
  saved: OffsetSeed,
  further: readonly (readonly [string, Remedy])[] = [],
): PipelineError {
  const { name, source, deadLetters, isStoreImplied } = stores;
  // The plan of a repair was in the store, so only its place in the log is left.
  const repair = repairOf(saved.watermark);
  const planned = repair === null ? '' : ', and the undelivered rows of an unfinished repair or first start';
  return new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `The SQL store ${deadLetters?.name ?? ''} has no record of the progress in the offset of the pipeline ${name}: ` +
      'a schema tool may have dropped its tables (docs/guides/schema-tools.md), or it is another database, was emptied, or was restored from an old backup. ' +
      "Dead letters may be missing, and with them the parked events of their keys, the history and an inbox's records.",
    question(
      'What has happened to the SQL store?',
      isStoreImplied
        ? [MOVED_HERE, bringStoreAlong(stores, saved)]
        : ['it is elsewhere', 'correct deadLetters.'],
      ['it was emptied or went back, and a newer backup exists', 'restore that backup.'],
      ...(databaseOf(source) === undefined ? [] : [[COPY, resetting(name)] as const]),
      ...further,
      [
        'only the store was lost, for good',
        givingUp(
          advise`run ${strandline('offsets', 'set', repair?.log ?? saved.watermark)}.`,
          `the dead letters that it held, so a key that was parked continues without its waiting events${planned}`,
        ),
      ],
    ),
  );
}

/**
 * The steps for a database that has moved or was renamed without its SQL store. They name both places, because the operator has to
 * copy the store with the database's own tools.
 *
 * @param former the pipeline's offset for the former database. If it has a namesake, its address may be another environment's.
 */
export function bringStoreAlong(
  { source, isStoreImplied }: Stores,
  former: OffsetSeed & { readonly hasNamesake?: boolean },
): Remedy {
  const repair = strandline('verify', '--repair');
  const database = databaseOf(source);
  const here = database?.settings().database ?? null;
  if (!isStoreImplied || database?.storeSchema === undefined || here === null)
    return advise`bring the SQL store along: copy its tables to where deadLetters leads, or correct that option. Then run ${strandline('setup')} for the grants, ${AS_ADMINISTRATOR}, and ${repair}.`;
  const { urlDatabase, ownerAddress } = recordsOf(former.identity);
  const name = urlDatabase ?? parseIdentity(former.identity).database ?? here;
  const at =
    ownerAddress === undefined || former.hasNamesake === true ? 'on the former server' : `at ${ownerAddress}`;
  const copy =
    database.kind === 'postgres'
      ? `the schema ${database.storeSchema(here)} here with a dump of that schema from the database ${name} ${at}, including its owners and grants`
      : `the database ${database.storeSchema(here)} here with a dump of the database ${database.storeSchema(name)} ${at}`;
  // No set-up follows: the role has just logged in here, and MySQL keeps the grants on a database that is dropped and created again.
  return advise`bring the SQL store along: replace ${copy}. That discards what other pipelines have stored here. Then run ${repair}. docs/runbooks/major-upgrade.md has the commands for the dump.`;
}
