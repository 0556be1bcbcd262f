import { readThrown, StrandlineError } from '@strandline/core';
import { ROWS_PER_QUERY, validated } from '@strandline/delivery';
import { z } from 'zod';
import { addMarks, markRowsGone } from '../history/erasure-marks.js';
import { Erasures } from '../history/erasures.js';
import { whileDeleting } from '../history/pin.js';
import { PagedList } from '../ledger/ledger.js';
import { HORIZON } from '../ledger/records.js';
import { openErasure, refusal, requireErasable, type EraseContext, type EraseRequest } from './context.js';
import { listEvents, type Listing } from './listing.js';
import { beingRetried, refuseDuringReplay, whenRecorded, whenSettled } from './obstacles.js';
import { findTraces, sharedErasureMarksOf, type Traces } from './traces.js';

/*
 * Erases the events of one key from the outbox table, and from the history and the dead letters of every pipeline that
 * reads it. The database's log cannot be edited, and may keep those events for a long time. So each event also gets an
 * _erasure mark_, which keeps it from being delivered again and explains why its row is gone.
 *
 * The steps, and what a crash after each leaves:
 *
 * 1. Wait until the key's events are recorded, list them, and check that every pipeline has settled them. Nothing has
 *    changed.
 * 2. Store the marks. From now on, neither a new session nor a replay delivers the events.
 * 3. Check again. An offset may have been moved back since step 1, and its new owner may have looked for marks before
 *    step 2.
 * 4. Delete the stored payloads and the dead letters. The erasing pipeline comes last, because a second attempt lists
 *    the events from its records.
 * 5. Delete the rows. They are already marked, so no check reports them as lost.
 * 6. Remove each pipeline's horizon, whose tally includes those rows, so that its owner checks the table anew. A
 *    horizon that a crash leaves behind fails its next check, with the same result.
 *
 * The next attempt lists and removes everything that a crash has left.
 */

export interface EraseOptions {
  /** Exactly as the events of this pipeline have it. */
  readonly key: string;
  /** Lists the events and makes the checks, and changes nothing. */
  readonly dryRun?: boolean;
  /**
   * Called with the report of a dry run, before anything changes. Throw to cancel. It is not called if the key has no
   * event.
   */
  readonly review?: (plan: EraseReport) => void | Promise<void>;
}

/** The records that one pipeline of the outbox had of the erased events. */
export interface ErasedPipeline {
  readonly name: string;
  /** Entries of its history. They keep their ids and keys, and lose any payload. */
  readonly entries: number;
  readonly deadLetters: number;
}

export interface EraseReport {
  /** The ids of the key's events. Empty if it has none, as when it is mistyped. */
  readonly ids: readonly string[];
  readonly pipelines: readonly ErasedPipeline[];
  /**
   * How many of the events had an outbox row, and how many still have one. The erasure is complete only if
   * `remainingRows` is 0.
   */
  readonly rows: number;
  readonly remainingRows: number;
  /** SQL with which a privileged user deletes the remaining rows. Empty in a dry run, because the events must be marked first. */
  readonly statements: readonly string[];
}

const schema = z.strictObject({
  key: z.string(),
  dryRun: z.boolean().default(false),
  review: z
    .custom<EraseOptions['review']>((value) => typeof value === 'function', 'must be a function')
    .optional(),
});

/** See `Pipeline.erase`. */
export async function erase(
  options: EraseOptions,
  request: EraseRequest & { readonly checkIdentity: (dryRun: boolean) => Promise<void> },
): Promise<EraseReport> {
  const { key, dryRun, review } = validated(
    schema,
    options,
    'erase',
    'PIPELINE_CONTROL',
    'Correct the options of the erasure.',
  );
  requireErasable(request.config);
  await request.checkIdentity(dryRun);
  await using context = await openErasure(request);
  const listing = await listEvents(context, await whenRecorded(context, key), key);
  if (listing.ids.size === 0) return reportOf(listing, []);
  const traces = await check(context, listing);
  const plan = reportOf(listing, traces);
  if (dryRun) return plan;
  await review?.(plan);
  const readers = traces.map(({ reader }) => reader);
  // `whileDeleting` makes new replays wait, and keeps them waiting for a while if its callback throws. After a refusal
  // no deletion is running, so the refusal is returned instead, and thrown below.
  const outcome = await whileDeleting(
    context.store,
    readers.map(({ pipeline }) => pipeline),
    async () => {
      try {
        await refuseDuringReplay(context, readers);
        await mark(context, listing, traces);
        return await remove(context, listing, await check(context, listing));
      } catch (error) {
        if (error instanceof StrandlineError && error.code === 'PIPELINE_ERASE') return error;
        throw error;
      }
    },
  );
  if (outcome instanceof Error) throw outcome;
  return outcome;
}

async function check(context: EraseContext, listing: Listing): Promise<readonly Traces[]> {
  const readers = await whenSettled(context, listing.ids);
  await refuseDuringReplay(context, readers);
  const found: Traces[] = [];
  for (const reader of readers) found.push(await findTraces(context, reader, listing));
  const retrying = found.find(({ isRetrying }) => isRetrying);
  if (retrying !== undefined) throw beingRetried(retrying.reader, listing.key);
  return found;
}

async function mark(context: EraseContext, listing: Listing, traces: readonly Traces[]): Promise<void> {
  await erasuresOf(context, traces).share(sharedErasureMarksOf(listing), listing.erasure.committedBy);
  for (const { reader, marks } of traces) await addMarks(context.store, reader.pipeline, marks);
}

async function remove(
  context: EraseContext,
  listing: Listing,
  traces: readonly Traces[],
): Promise<EraseReport> {
  const { store, letters, outbox } = context;
  for (const { reader, marks, entries, letters: ids } of traces) {
    // The second check may have found further records, or a new pipeline.
    await addMarks(store, reader.pipeline, marks);
    await store.removeContent(reader.pipeline, entries);
    if (ids.length > 0 && (await letters.erase(reader.pipeline, ids)) === 'released')
      throw beingRetried(reader, listing.key);
  }
  const rows = [...listing.rows.keys()];
  await listing.erasure.remove(rows).catch((error: unknown) => {
    const problem = `The events are recorded as erased, but the server did not delete their rows (${readThrown(error).message}).`;
    throw refusal(problem, 'Remove that cause, and repeat the erasure.', error);
  });
  const existing = new Set(await existingAmong(outbox, [...listing.ids]));
  const gone = [...listing.ids].filter((id) => !existing.has(id));
  await erasuresOf(context, traces).rowsAreGone(gone);
  for (const { reader } of gone.length === 0 ? [] : traces) {
    await markRowsGone(
      store,
      reader.pipeline,
      gone.map((id) => reader.idOf(id)),
    );
    await new PagedList(context.lists, reader.pipeline, HORIZON).remove();
  }
  const remaining = rows.filter((id) => existing.has(id));
  return {
    ...reportOf(listing, traces),
    remainingRows: remaining.length,
    statements: listing.erasure.statements(remaining),
  };
}

async function existingAmong(outbox: EraseContext['outbox'], ids: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (let from = 0; from < ids.length; from += ROWS_PER_QUERY)
    found.push(...(await outbox.existing(ids.slice(from, from + ROWS_PER_QUERY))));
  return found;
}

function erasuresOf({ config }: EraseContext, traces: readonly Traces[]): Erasures {
  return new Erasures(config, traces.at(-1)?.reader.offset.identity ?? {});
}

function reportOf({ ids, rows }: Listing, traces: readonly Traces[]): EraseReport {
  const pipelines = traces.map(({ reader, entries, letters }) => ({
    name: reader.pipeline,
    entries: entries.length,
    deadLetters: letters.length,
  }));
  return { ids: [...ids], pipelines, rows: rows.size, remainingRows: rows.size, statements: [] };
}
