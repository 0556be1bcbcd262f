/** How 0.7.0 merges the offset store's controls, copied from that release. Do not change it. */
import { createHash } from 'node:crypto';
import type { ControlRecord, Controls, HeldKey, MergePoint, Order } from '@strandline/core';
import { withEntries, type ControlState } from '../../../../packages/delivery/src/state/change-controls.js';

/** The SQL store's controls with the commands that were given to the offset store since the last merge. */
export function merge(record: ControlRecord, copy: Controls): ControlState {
  const { merged } = record;
  if (merged === null) return withEntries(record, copy, () => true);
  const known = new Set(merged.known);
  // Unless its revision has grown, the copy is unchanged or was restored from a snapshot, with entries lifted long ago.
  if (copy.revision <= merged.revision)
    return withEntries(record, copy, (entry) => entry.at >= merged.mergedAt && !known.has(digestOf(entry)));
  const present = new Set(digestsOf(copy));
  const lifted = new Set(merged.kept.filter((digest) => !present.has(digest)));
  const remaining = {
    paused: record.paused !== null && lifted.has(digestOf(record.paused)) ? null : record.paused,
    held: record.held.filter((entry) => !lifted.has(digestOf(entry))),
  };
  return withEntries(remaining, copy, (entry) => !known.has(digestOf(entry)));
}

/**
 * The offset store's copy for when no process of an older release runs. An existing pause stays, without name and note,
 * so that the release that set it can also end it.
 */
export function minimalCopyOf({ paused }: ControlState, copy: ControlState): ControlState {
  return { paused: paused !== null && copy.paused !== null ? anonymous(paused) : null, held: [] };
}

export function anonymous({ at }: Order): Order {
  return { by: 'an operator', at, note: '' };
}

/**
 * The merge point to store before `copy` is replaced by `wanted`. It is valid whether or not that write happens, so a
 * crash in between neither loses a command nor invents one.
 */
export function mergePoint(
  before: MergePoint | null,
  copy: Controls,
  wanted: ControlState,
): MergePoint | null {
  const [present, next] = [digestsOf(copy), new Set(digestsOf(wanted))];
  if (before === null && copy.revision === 0 && next.size === 0) return null;
  // At the same revision, the write of another process may still arrive.
  const unmoved = before?.revision === copy.revision ? before : null;
  return {
    revision: copy.revision,
    mergedAt: unmoved?.mergedAt ?? new Date().toISOString(),
    known: [...new Set([...(unmoved?.known ?? []), ...present, ...next])],
    kept: present.filter((digest) => next.has(digest)),
  };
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
