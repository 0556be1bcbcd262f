import {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  databaseOf,
  givingUp,
  joined,
  MOVED_HERE,
  parseIdentity,
  question,
  resetting,
  strandline,
  type DeadLetterStore,
  type Offset,
  type OffsetSeed,
  type Remedy,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { PipelineError } from '../support/errors.js';
import { isLogPosition, repairOf } from '../support/position.js';
import { decodeProgress, recordsOf } from '../support/progress.js';

interface Stores {
  readonly name: string;
  readonly source: unknown;
  readonly deadLetters?: Pick<DeadLetterStore, 'name' | 'idLists' | 'history'> | undefined;
  /** The config has no `deadLetters`. */
  readonly isStoreImplied: boolean;
}

const LOST = 'only the store was lost, for good';

/** The pipeline's role may create the store's tables, but not their schema. */
const CREATE_STORE: Remedy = advise`run ${strandline('setup')}, ${AS_ADMINISTRATOR}, unless it has printed this. It creates the store again, and repeats this question. Then`;

/** The remedy that keeps the dead letters of a lost store, and what any other gives up. */
export const DELIVER_AGAIN: Remedy = advise`run ${strandline('verify', '--repair')}, which delivers every row of the table again, in the order of each key.`;
export const PARKED_EVENTS =
  'the dead letters of the lost store, so a key that was parked continues without its waiting events';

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
  const position = repair?.log ?? saved.watermark;
  const canVerify =
    (databaseOf(source)?.settings().tables.length ?? 0) > 0 &&
    deadLetters?.idLists !== undefined &&
    deadLetters.history !== undefined;
  const giveUp = joined([
    CREATE_STORE,
    givingUp(advise`run ${strandline('offsets', 'set', position)}.`, PARKED_EVENTS + planned),
    ...(canVerify ? [advise`Confirm that with ${strandline('verify', '--accept')}.`] : []),
  ]);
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
      ...(canVerify
        ? [
            [
              LOST,
              isLogPosition(position) ? joined([CREATE_STORE, DELIVER_AGAIN]) : snapshotAgain(name),
            ] as const,
          ]
        : []),
      ...(databaseOf(source) === undefined ? [] : [[COPY, resetting(name)] as const]),
      ...further,
      [canVerify ? 'it was lost, and the handler must not get the rows again' : LOST, giveUp],
    ),
  );
}

/** A partition's offset has no room for the record `lettersWait`, so this bookmark stands for it. No command lists it. */
export const HAS_STORE = 'dead-letters';

/** A partition has no checkpoint, so only the loss of its whole store shows. An operator answers by moving the offset. */
export async function refuseLostPartition(config: PipelineConfig, offset: Offset): Promise<void> {
  const [{ partition, deadLetters, offsets }, name] = [config, storedAs(config)];
  if (partition === undefined || !decodeProgress(offset).isCommitted) return;
  if ((await deadLetters?.checkpoints?.load(name)) !== null) return;
  if ((await offsets.bookmarks.get(name, HAS_STORE)) === null) return;
  throw new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `The SQL store ${deadLetters?.name ?? ''} has no record of the partition ${name}, which has run with a store. Its dead letters may be missing.`,
    question(
      'What has happened to the SQL store?',
      ['it is elsewhere, or has a backup', 'correct deadLetters, or restore that backup.'],
      [
        LOST,
        givingUp(
          advise`run ${strandline('offsets', 'set', 'earliest')}, which delivers the whole log again.`,
          'only the dead letters that the log no longer has',
        ),
      ],
      [
        'it was lost, and the handler must not get the events again',
        givingUp(advise`run ${strandline('offsets', 'set', offset.watermark)}.`, PARKED_EVENTS),
      ],
    ),
  );
}

/** A repair cannot replace the rest of a start snapshot. */
function snapshotAgain(name: string): Remedy {
  return givingUp(
    advise`run ${strandline('setup', '--reset', '--start', 'snapshot', '--pipeline', name)}, ${AS_ADMINISTRATOR}. The next start delivers every row of the table again.`,
    'only the events whose rows have been deleted',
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
