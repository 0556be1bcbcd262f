import { advise, joined, strandline, type RemedyLike, type SourceIdentity } from '@strandline/core';
import {
  nameInUse,
  optional,
  SetupError,
  tableFieldsOf,
  type Choice,
  type Step,
} from '@strandline/source-kit/setup';
import { listTables } from '@strandline/source-kit';
import { quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { readPublishedTables } from '../catalog/publication.js';
import { readSlot, slotMismatch, type SlotFacts } from '../catalog/slot.js';
import { describeReader } from '../catalog/slot-owner.js';
import { slotInDatabase } from '../continuity/environment.js';
import { findOtherPipeline } from '../continuity/whose-offset.js';
import { namedRole, step } from './executors.js';
import { publicationOf, slotOf, type Needs } from './needs.js';
import type { SetupServer } from './server.js';
import { dropStatement } from '../config/remedies.js';

/**
 * Throws `SETUP_CHOICE` if the offset, the slot or the publication that is named after the pipeline serves something else. Two
 * pipelines that share a slot advance it past each other's events.
 */
export async function refuseTakenName(
  sql: pg.Client,
  { publication, tables }: Needs,
  choice: Choice,
  saved: SourceIdentity | null,
): Promise<void> {
  const name = publicationOf(choice);
  const taken = (problem: string, advice?: string): Error => nameInUse(choice, problem, advice);
  const outboxes = tables.map((table) => quoteTable(table)).join(', ');
  const slot = await readSlot(sql, slotOf(choice));
  if (slot !== null) {
    const mismatch = slotMismatch(slot);
    if (mismatch !== null) throw slotTaken(slot, mismatch);
    if (publication === null && slot.reader !== null)
      throw slotTaken(slot, `is being read by ${describeReader(slot.reader)}`);
  }
  if (tables.length === 0) return;
  const theirs = saved && (await findOtherPipeline(sql, saved, tableFieldsOf(choice)));
  if (theirs !== null) throw taken(`its pipeline reads ${theirs}`);
  // Such a publication does not show whose it is. Without a SQL store, only the grants of an earlier init do.
  if (
    saved === null &&
    slot !== null &&
    publication?.allTables === true &&
    !tables.some(({ maySelect }) => maySelect)
  )
    throw taken(
      `the replication slot ${slot.name} exists, and ${choice.role} was not set up for ${outboxes}`,
      'Give its role with --role.',
    );
  // A config can name one publication for several pipelines.
  if (choice.publication !== undefined) return;
  // Without publish_via_partition_root, the other tables may be the outbox's own partitions.
  if (publication?.viaRoot !== true || publication.allTables || tables.some(({ isPublished }) => isPublished))
    return;
  const others = [...(await readPublishedTables(sql, name)).keys()];
  if (others.length === 0) return;
  throw taken(
    `the publication ${name} is for ${listTables(others)}`,
    `If its outbox has changed, first run: alter publication ${quoteName(name)} set table ${outboxes};`,
  );
}

/** The slot of a database that had this one's name is not in the way. Nothing else would say that it retains WAL. */
export async function formerSlotSteps(sql: pg.Client, server: SetupServer, choice: Choice): Promise<Step[]> {
  const slot = await readSlot(sql, slotInDatabase(choice.name, server.database));
  if (slot?.isInThisDatabase !== false || slot.database === null || slot.reader !== null) return [];
  const drop = step(
    `select pg_drop_replication_slot('${slot.name}');`,
    `The database ${slot.database} had this one's name, and its slot retains the WAL of the whole server.`,
    namedRole(
      server.mayReplicate ? server.user : choice.role,
      `if no pipeline will read ${slot.database} again`,
    ),
  );
  return [optional(drop)];
}

/** After a restore with swapped names, the slot stays with the former database. A new pipeline name would skip the waiting events. */
function slotTaken({ name, database, isInThisDatabase, reader }: SlotFacts, problem: string): Error {
  const remedies: RemedyLike[] = [
    'If something else uses it, give the source another name in its option slot.',
  ];
  if (isInThisDatabase && reader !== null) remedies.unshift('If this pipeline reads it, stop it first.');
  if (!isInThisDatabase && database !== null && reader === null)
    remedies.unshift(
      advise`If this database has replaced ${database}, drop the slot with ${dropStatement(name)}, repeat this command, and run ${strandline('verify', '--repair')}.`,
    );
  return new SetupError('SETUP_CHOICE', `The replication slot ${name} ${problem}.`, joined(remedies));
}
