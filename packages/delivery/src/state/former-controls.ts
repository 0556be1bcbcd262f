/**
 * Converts the pause and holds that releases up to 0.7.0 left in the offset store. Those releases kept them there without a SQL
 * store, and put a pause there while the SQL store was down.
 *
 * The move has two steps. The first adds the entries to the SQL record, together with a merge point that names them. The second
 * deletes them from the offset store. If the entries are found again, after a crash between the steps or in a restored snapshot, the
 * merge point shows that they have moved, so one that was lifted meanwhile stays lifted.
 *
 * A process of 0.7.0 with a SQL store reads the offset store every second, and relies on the revision there to recognize a snapshot. A
 * deletion sets that revision back to 0, so the second step waits until the last such process has ended.
 */
import { createHash } from 'node:crypto';
import {
  NO_CONTROLS,
  type ControlRecord,
  type Controls,
  type HeldKey,
  type InstanceReport,
  type OffsetStore,
  type Order,
} from '@strandline/core';
import { withEntries, type ControlState } from './change-controls.js';

/** Marks the reports of processes that do not read the former controls. */
export const REPORT_FORMAT = 2;

export function readsFormer({ format, state }: InstanceReport): boolean {
  return format === undefined && state !== 'failed';
}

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

/** Whether `removeFormer` would change anything. */
export function isLeft({ controls }: OffsetStore, read: Controls): boolean {
  return controls !== undefined && 'remove' in controls ? read.revision > 0 : digestsOf(read).length > 0;
}

/** The record after the first step, with its revision unchanged. It is the same object if there is nothing to add. */
export function withFormer(record: ControlRecord, former: Controls): ControlRecord {
  const { revision = 0, mergedAt = '', known = [], kept = [] } = record.merged ?? {};
  const [moved, present] = [new Set(known), new Set(digestsOf(former))];
  const hasGrown = former.revision > revision;
  if (!hasGrown && [...present].every((digest) => moved.has(digest))) return record;
  // An entry that 0.7.0 has left there on purpose is missing only if a command has lifted it.
  const lifted = new Set(hasGrown ? kept.filter((digest) => !present.has(digest)) : []);
  const remaining = {
    paused: record.paused !== null && lifted.has(digestOf(record.paused)) ? null : record.paused,
    held: record.held.filter((entry) => !lifted.has(digestOf(entry))),
  };
  // An entry that is older than the merge point, and not named by it, comes from a snapshot and was lifted before.
  const isNew = (entry: Order): boolean => entry.at >= mergedAt && !moved.has(digestOf(entry));
  return {
    revision: record.revision,
    ...withEntries(remaining, former, isNew),
    merged: {
      revision: Math.max(revision, former.revision),
      mergedAt: new Date().toISOString(),
      known: [...new Set([...known, ...present])],
      kept: [],
    },
  };
}

/** The record that the second step needs. With `kept`, an emptied offset store would look like a command that lifts those entries. */
export function beforeRemoval(record: ControlRecord): ControlRecord {
  const { merged } = record;
  return merged === null || merged.kept.length === 0
    ? record
    : { ...record, merged: { ...merged, kept: [] } };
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
