/**
 * Converts the pause and holds that releases up to 0.7.0 left in the offset store. Those releases kept them there without a SQL
 * store, and put a pause there while the SQL store was down.
 *
 * The move has two steps. The first adds the entries to the SQL record, together with a merge point that names them. The second
 * deletes them from the offset store. If the entries are found again, after a crash between the steps or in a restored snapshot, the
 * merge point shows that they have moved, so one that was lifted meanwhile stays lifted. Processes of 0.7.0 follow it too.
 */
import { createHash } from 'node:crypto';
import {
  NO_CONTROLS,
  type ControlRecord,
  type Controls,
  type HeldKey,
  type OffsetStore,
  type Order,
} from '@strandline/core';
import { withEntries, type ControlState } from './change-controls.js';

export async function loadFormer({ controls }: OffsetStore, pipeline: string): Promise<Controls> {
  return (await controls?.load(pipeline)) ?? NO_CONTROLS;
}

/** Does nothing if they have changed since they were read. A store without `remove` keeps an empty record. */
export async function removeFormer(
  { controls }: OffsetStore,
  pipeline: string,
  read: Controls,
): Promise<void> {
  if (controls !== undefined && 'remove' in controls) await controls.remove(pipeline, read);
  else if (digestsOf(read).length > 0) await controls?.change(pipeline, read, { paused: null, held: [] });
}

/** The record after the first step, with its revision unchanged. It is the same object if there is nothing to add. */
export function withFormer(
  record: ControlRecord,
  former: Controls,
  { controls }: OffsetStore,
): ControlRecord {
  if (former.revision === 0) return record;
  const [{ merged }, present] = [record, digestsOf(former)];
  // The point has the revision that the second step leaves. At any other, a process of 0.7.0 would replace it, and forget `known`.
  const isDeleted = controls !== undefined && 'remove' in controls;
  const revision = isDeleted ? 0 : former.revision + Number(present.length > 0);
  const known = [...new Set([...(merged?.known ?? []), ...present])];
  if (merged?.revision === revision && merged.known.length === known.length && merged.kept.length === 0)
    return record;
  const mergedAt = new Date().toISOString();
  return {
    revision: record.revision,
    ...merge(record, former),
    merged: { revision, mergedAt, known, kept: [] },
  };
}

/** The record's controls with the commands that were given to the offset store since its merge point. */
function merge(record: ControlRecord, former: Controls): ControlState {
  const { merged } = record;
  if (merged === null) return withEntries(record, former, () => true);
  const known = new Set(merged.known);
  // Unless the revision has grown, these may come from a snapshot, with entries that were lifted long ago. After a deletion the
  // revisions begin again, and prove nothing.
  if (merged.revision === 0 || former.revision <= merged.revision)
    return withEntries(record, former, (entry) => entry.at >= merged.mergedAt && !known.has(digestOf(entry)));
  const present = new Set(digestsOf(former));
  const lifted = new Set(merged.kept.filter((digest) => !present.has(digest)));
  const remaining = {
    paused: record.paused !== null && lifted.has(digestOf(record.paused)) ? null : record.paused,
    held: record.held.filter((entry) => !lifted.has(digestOf(entry))),
  };
  return withEntries(remaining, former, (entry) => !known.has(digestOf(entry)));
}

function digestsOf({ paused, held }: ControlState): string[] {
  return [...(paused === null ? [] : [paused]), ...held].map(digestOf);
}

function digestOf({ at, key }: Order & Partial<HeldKey>): string {
  return createHash('sha256')
    .update(JSON.stringify([at, key]))
    .digest('base64url')
    .slice(0, 16);
}
