import type { SourceIdentity } from '@strandline/core';
import { nameInUse, tableFieldsOf, type Choice } from '@strandline/source-kit/setup';
import { listTables } from '@strandline/source-kit';
import { quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { readPublishedTables } from '../catalog/publication.js';
import { readSlot, slotMismatch } from '../catalog/slot.js';
import { describeReader } from '../catalog/slot-owner.js';
import { findOtherPipeline } from '../continuity/other-pipeline.js';
import { publicationOf, slotOf, type Needs } from './needs.js';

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
    if (mismatch !== null) throw taken(`the replication slot ${slot.name} ${mismatch}`);
    if (publication === null && slot.reader !== null)
      throw taken(`${describeReader(slot.reader)} is reading the replication slot ${slot.name}`);
  }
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
      'If this is the same pipeline, give its role with --role.',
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
    `If this is the same pipeline and its outbox has changed, first run: alter publication ${quoteName(name)} set table ${outboxes};`,
  );
}
