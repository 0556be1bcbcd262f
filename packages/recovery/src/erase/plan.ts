import { differs, parkable, PipelineError } from '@strandline/delivery';
import { rowsWithIds } from '../history/recorded-rows.js';
import type { EraseContext } from './context.js';
import type { Listing } from './listing.js';
import type { Reader } from './readers.js';
import { givenKeys, type GivenKeys } from './rebuilds.js';
import type { EraseReport } from './report.js';
import { findTraces, type Traces } from './traces.js';

/** What the erasure of the listed events means for one pipeline. */
export type Part = Traces & GivenKeys;

export async function findParts(
  context: EraseContext,
  listing: Listing,
  readers: readonly Reader[],
): Promise<readonly Part[]> {
  const parts: Part[] = [];
  for (const reader of readers) {
    const traces = await findTraces(context, reader, listing);
    parts.push({ ...traces, ...(await givenKeys(context, listing, traces)) });
  }
  return parts;
}

/** The keys that the erasure ends by rebuilding. */
export function dueKeys({ projection, stale }: GivenKeys): readonly string[] {
  return projection === null ? [] : stale;
}

export function planOf(listing: Listing, wanted: ReadonlySet<string>, parts: readonly Part[]): EraseReport {
  const { keys, ids, rows, erasure } = listing;
  return {
    keys: [...keys].map(([key, { size }]) => ({ key, events: size })),
    unknownKeys: [...wanted].filter((key) => !keys.has(key)),
    prunedKeys: [...listing.pruned],
    ids: [...ids],
    pipelines: parts.map((part) => ({
      name: part.reader.pipeline,
      entries: part.entries.length,
      deadLetters: part.letters.length,
      delivered: part.delivered,
      mayHaveDelivered: part.mayHaveDelivered,
      keys: [...part.keys.keys()],
      mayLackKeys: part.unknown.size > 0,
      rebuild: dueKeys(part).length === 0 ? null : { keys: dueKeys(part), state: 'planned' },
    })),
    rows: rows.size,
    remainingRows: rows.size,
    largeObjects: new Set([...erasure.copies.values()].flat()).size,
    statements: [],
    remains: [],
  };
}

/**
 * Throws `PLAN_CHANGED` if the erasure would now do more than was shown, or if a row is no longer the listed one. Less is
 * no change: a row may have been pruned, and an entry may have expired.
 */
export async function requireUnchanged(
  { outbox }: EraseContext,
  { rows }: Listing,
  shown: readonly Part[],
  parts: readonly Part[],
): Promise<void> {
  for await (const [page] of rowsWithIds(outbox, [...rows.keys()]))
    for (const row of page) {
      const listed = row && rows.get(row.id);
      if (listed && differs(listed, parkable(row))) throw planChanged(`The row ${row.id} has changed.`);
    }
  for (const part of parts) {
    const { pipeline } = part.reader;
    const before = shown.find(({ reader }) => reader.pipeline === pipeline);
    if (before === undefined) throw planChanged(`The pipeline ${pipeline} reads the outbox too.`);
    const [delivered, keys] = [
      new Set([...before.delivered, ...before.mayHaveDelivered]),
      new Set(dueKeys(before)),
    ];
    const id = part.delivered.find((one) => !delivered.has(one));
    if (id !== undefined) throw planChanged(`The pipeline ${pipeline} has delivered the event ${id}.`);
    if (dueKeys(part).some((key) => !keys.has(key)))
      throw planChanged(`The pipeline ${pipeline} has further keys to rebuild.`);
  }
}

function planChanged(what: string): PipelineError {
  return new PipelineError(
    'PLAN_CHANGED',
    `The plan of the erasure no longer holds. ${what} Nothing was erased.`,
    'Repeat the erasure, and check its new plan.',
  );
}
