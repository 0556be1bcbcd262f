import {
  advise,
  AS_ADMINISTRATOR,
  COPY,
  joined,
  MOVED_HERE,
  question,
  resetting,
  RUN_SETUP,
  strandline,
  type Remedy,
  type SourceIdentity,
} from '@strandline/core';
import { bringStoreAlong, lostStoreError } from '../checkpoint/lost-store.js';
import type { Doubt } from '../config/environment-port.js';
import { PipelineError } from '../support/errors.js';
import { recordsOf } from '../support/progress.js';
import { databaseIn, placeOf, type Fit, type Here, type Place } from './place.js';
import { joinName, PLAIN } from './scope.js';
import type { FoundOffset, Surroundings } from './surroundings.js';

const FAILED_OVER = 'this server has replaced that one, as in a failover';
const DECLARE = advise`run ${strandline('verify', '--repair', '--failover')}, which fences the pipeline there.`;

const SET_UP_AS_NEW = advise`run ${strandline('setup', '--new-environment')}, ${AS_ADMINISTRATOR}. It discards nothing.`;
/** For a question that also offers a reset. A copy is another environment too, and only one answer may be true. */
const NO_COPY = ["that offset is another environment's, and this is no copy", SET_UP_AS_NEW] as const;

const FORMER_OUTBOX = [
  'only the option outbox was changed or removed',
  'give it the former table again, and list further tables in outboxes.',
] as const;

function doubt(kind: Doubt['kind'], problem: string, remedy: Remedy): Doubt {
  return { kind, error: new PipelineError('PIPELINE_IDENTITY', problem, remedy) };
}

/** Such as `the database shop at db1:5432`. */
function placeText({ seed, addresses }: Place): string {
  const at = addresses === null || addresses.length === 0 ? '' : ` at ${addresses.join(' and ')}`;
  const [{ urlDatabase = '' }, ofOutbox = ''] = [recordsOf(seed.identity), databaseIn(seed.identity)];
  const isApart = urlDatabase !== '' && urlDatabase.toLowerCase() !== ofOutbox.toLowerCase();
  return `the database ${isApart ? `${urlDatabase} (with the outbox in ${ofOutbox})` : ofOutbox}${at}`;
}

function hereText({ seed, address }: Here, fit?: Fit): string {
  const which = fit === 'other server' ? 'on another server' : 'which is another one';
  return `This config leads to ${placeText({ seed, addresses: [address], server: null })}, ${which}.`;
}

/** A reset deletes the pipeline's rows in the SQL store, which must not be the original's. */
export function separating({ name, hasOwnStore }: Pick<Surroundings, 'name' | 'hasOwnStore'>): Remedy {
  return hasOwnStore
    ? resetting(name)
    : joined(['point deadLetters at an empty database of its own. Then', resetting(name)]);
}

export function movedOrCopied(around: Surroundings, here: Here, record: Place, fit: Fit): Doubt {
  const problem = `The pipeline ${around.name} belongs to ${placeText(record)}. ${hereText(here, fit)}`;
  const isFailover = fit === 'other server';
  const [then, now] = [record, here].map(({ seed }) => recordsOf(seed.identity).urlDatabase);
  // On MySQL the place is the database of the option `outbox`, which a config can change under the same URL.
  const hasSameUrl = fit === 'other database' && Boolean(now) && now === then;
  return doubt(
    isFailover ? 'failover' : 'moved',
    problem,
    question(
      "Has the pipeline's database moved here, or is this a copy?",
      isFailover ? [FAILED_OVER, DECLARE] : [MOVED_HERE, advise`run ${strandline('verify', '--repair')}.`],
      ...(hasSameUrl ? [FORMER_OUTBOX] : []),
      [COPY, separating(around)],
    ),
  );
}

export function movedAway(around: Surroundings, offset: SourceIdentity): Doubt {
  const there = placeText(placeOf({ identity: offset, watermark: '' }));
  return doubt(
    'failover',
    `The pipeline ${around.name} has moved from here to ${there}.`,
    question(
      'Which database is this?',
      ['this is the former primary', "give the process the new one's URL."],
      [FAILED_OVER, DECLARE],
      [COPY, separating(around)],
    ),
  );
}

/** It has no offset and no history yet, so only its starting line is at stake. */
export function setUpElsewhere(around: Surroundings, here: Here, record: Place): Doubt {
  return doubt(
    'unknown',
    `The pipeline ${around.name} was set up in ${placeText(record)}, and has not run. ${hereText(here)}`,
    question(
      'Are the rows since that set-up to be delivered here?',
      [
        MOVED_HERE,
        advise`run ${strandline('setup', '--new-environment')}, ${AS_ADMINISTRATOR}. It keeps the starting line.`,
      ],
      [COPY, separating(around)],
    ),
  );
}

export function otherStore({ name, database }: Surroundings): Doubt {
  const error = new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `The pipeline ${name} has its dead letters and progress among the application's tables, and the config does not name that SQL store.`,
    `Keep deadLetters in the config, with the options { ${database.kind}: { url } }.`,
  );
  return { kind: 'unknown', error };
}

/** On MySQL, staging would read `shop.outbox` with production's config and its own URL, and so take production's events. */
export function otherOutbox(table: string): Doubt {
  return doubt(
    'unknown',
    `This config reads ${table}, but the database in its URL has its own table of that name.`,
    question(
      "Is the URL's database another environment?",
      ['this is another environment', 'name the outbox table without its database, and remove deadLetters.'],
      ['the config is meant to read that table', "name the table's database in the source's URL."],
    ),
  );
}

/**
 * A pipeline that ran without the option `defaults` of 0.7.0 may lack the history or the whole SQL store. It starts only after `setup`,
 * even if its role could create the tables. A rolling deploy would otherwise run it beside a process that sees neither its dead
 * letters nor its pause.
 */
export function notSetUp({ name, database, isStoreImplied }: Surroundings): Doubt {
  const mayBeReplica = isStoreImplied && database.kind === 'mysql';
  const replica = mayBeReplica ? ' If it reads a replica, first name deadLetters on a writable server.' : '';
  return {
    ...doubt(
      'unfinished',
      `The pipeline ${name} has run with an earlier release, and is not set up for this one. Nothing was changed.`,
      advise`${RUN_SETUP}${replica} If it has run without deadLetters, then stop all of its processes before you start a new one.`,
    ),
    awaitsSetup: true,
  };
}

/** Servers from one machine image have one identity, and each may be `db:5432` in a network of its own. */
export function storeLost(around: Surroundings, here: Here, offset: FoundOffset): Doubt {
  const isThisServer = recordsOf(offset.identity).ownerServer === here.runningServer;
  return { kind: 'unfinished', error: lostStoreError(around, offset, isThisServer ? [] : [NO_COPY]) };
}

export function onlySlotLeft({ name }: Surroundings, slot: string): Doubt {
  return doubt(
    'unknown',
    `Neither the SQL store nor the offset store has a record of the pipeline ${name}, but it has read the replication slot ${slot}. A first start would skip the events that were parked.`,
    question(
      'Were both stores lost, or was the database recreated?',
      ['the config names other stores than before', 'correct deadLetters and offsets.'],
      ['both were lost, for good', beginningWithTable(name)],
      [COPY, resetting(name)],
    ),
  );
}

export function onlyResetLeft({ name }: Surroundings): Doubt {
  return doubt(
    'unknown',
    `The offset of the pipeline ${name} was reset, and its SQL store has no record of it any more. A first start would skip the events that were parked.`,
    question(
      'Was the SQL store lost, or the database recreated?',
      ['the store is elsewhere, or has a backup', 'correct deadLetters, or restore that backup.'],
      ['the store was lost, for good', beginningWithTable(name)],
      [COPY, resetting(name)],
    ),
  );
}

function beginningWithTable(name: string): Remedy {
  return advise`run ${strandline('setup', '--new-environment', '--start', 'snapshot', '--pipeline', name)}, ${AS_ADMINISTRATOR}. The next start delivers every row of the table again, under new idempotency keys.`;
}

export function hadNoStore({ scope, identity }: FoundOffset): boolean {
  return scope === PLAIN && recordsOf(identity).checkpoint === undefined;
}

/** @param rivals other offsets that could be this database's. A declared failover continues from this one only if there is none. */
export function lostOrRecreated(
  around: Surroundings,
  here: Here,
  offset: FoundOffset & { readonly fit: Fit },
  rivals: readonly FoundOffset[],
): Doubt {
  const { name, offsets } = around;
  const hasStore = !hadNoStore(offset);
  const listed = [offset, ...rivals].map(
    (one) => `${joinName(name, one.scope)} for ${placeText(placeOf(one))}`,
  );
  const resume =
    rivals.length === 0
      ? DECLARE
      : advise`several offsets could be its own: ${listed.join(', ')}. Give the name of each other one to the command offsets remove. If its environment still exists, first stop the pipeline there, and save the output of offsets export. Its next start restores the offset from its SQL store, or without one offsets import does. Then ${DECLARE}`;
  return doubt(
    'unknown',
    `The SQL store has no record that the pipeline ${name} has run, but ${offsets.name} has the offset ${joinName(name, offset.scope)} for ${placeText(placeOf(offset))}. ${hereText(here, offset.fit)} A first start would skip the undelivered rows.`,
    question(
      'Was the SQL store lost, or the database recreated?',
      [MOVED_HERE, hasStore ? bringStoreAlong(around, offset) : resume],
      ...(around.records.canStore
        ? [NO_COPY, [COPY, resetting(name)] as const]
        : [[COPY, 'give it its own keyPrefix or directory for the offsets.'] as const]),
      ...(hasStore
        ? [["it is the pipeline's database, and the store is lost for good", resume] as const]
        : []),
    ),
  );
}

export function newOrMoved(around: Surroundings, offset: FoundOffset): Doubt {
  const { name, offsets } = around;
  return doubt(
    'unknown',
    `This database has no record of the pipeline ${name}, but may have replaced the one whose offset is ${joinName(name, offset.scope)} in ${offsets.name}${offset.hasNamesake ? ', or another of this name' : ''}. A first start would skip the undelivered rows.`,
    question(
      "Has the pipeline's database moved here, or is this another environment?",
      [MOVED_HERE, hadNoStore(offset) ? DECLARE : bringStoreAlong(around, offset)],
      ['this is another environment', SET_UP_AS_NEW],
    ),
  );
}

export function consumerOrRenamed({ name }: Surroundings, former: string): Doubt {
  return doubt(
    'unknown',
    `The pipeline ${name} is new, and ${former}, which has run on this outbox, is not in this config. After a rename, a first start would skip the undelivered events and dead letters of ${former}.`,
    question(
      `Is ${name} a further consumer, or was ${former} renamed?`,
      ['the pipeline was renamed', `go back to the name ${former}, under which its progress is saved.`],
      [
        'it is a further consumer',
        advise`run ${strandline('setup', '--new-consumer', '--pipeline', name)}, ${AS_ADMINISTRATOR}.`,
      ],
    ),
  );
}
