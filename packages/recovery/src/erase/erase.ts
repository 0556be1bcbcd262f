import { readThrown, StrandlineError } from '@strandline/core';
import { ROWS_PER_QUERY, validated } from '@strandline/delivery';
import { z } from 'zod';
import { addMarks, markRowsGone } from '../history/erasure-marks.js';
import { Erasures } from '../history/erasures.js';
import { whileDeleting } from '../history/pin.js';
import { PagedList } from '../ledger/ledger.js';
import { HORIZON } from '../ledger/records.js';
import { openErasure, refusal, requireErasable, type EraseContext, type EraseRequest } from './context.js';
import { copiesOf, saveKeys } from './key-records.js';
import { removeFromHistory, removeFromLists } from './key-removal.js';
import { listEvents, type Listing } from './listing.js';
import { beingRetried, refuseDuringReplay, whenRecorded, whenSettled } from './obstacles.js';
import { dueKeys, findParts, planOf, requireUnchanged, type Part } from './plan.js';
import { findReaders } from './readers.js';
import { rebuild, withUnknownKeys } from './rebuilds.js';
import { findRemains } from './remains.js';
import { remainder, type EraseReport, type Remainder } from './report.js';
import { StoredKeys } from './stored-keys.js';
import { sharedErasureMarksOf } from './traces.js';

/*
 * Erases the events of some keys from the outbox table, and from the history and the dead letters of every pipeline that
 * reads it. The database's log cannot be edited, and may keep those events for a long time. So each event also gets an
 * _erasure mark_, which keeps it from being delivered again and explains why its row is gone.
 *
 * The steps, and what a crash after each leaves:
 *
 * 1. Wait until the keys' events are recorded, list them, and check that every pipeline has settled them. Show that
 *    plan, and check that it still holds. Nothing has changed.
 * 2. Note the keys, with all that the later steps destroy and a second attempt needs: the ids, the rows' large objects,
 *    and the keys to rebuild.
 * 3. Store the marks, which deletes the events' stories. From now on, neither a new session nor a replay delivers the events.
 * 4. Check again. An offset may have been moved back since step 1, and its new owner may have looked for marks before
 *    step 3.
 * 5. Delete the stored payloads and the dead letters. The erasing pipeline comes last, because a second attempt lists
 *    the events from its records.
 * 6. Delete the rows. They are already marked, so no check reports them as lost.
 * 7. Remove each pipeline's horizon, whose tally includes those rows, so that its owner checks the table anew. A
 *    horizon that a crash leaves behind fails its next check, with the same result.
 * 8. Remove the keys from the stores, and unlink the large objects.
 * 9. Rebuild the projections. Each attempt rebuilds the keys that no rebuild has finished since.
 * 10. Look for what remains, and drop what step 2 has noted for the keys that are rebuilt or reported.
 *
 * The next attempt lists and removes everything that a crash has left.
 */

export interface KeyErasure {
  /** One key, exactly as the events of this pipeline have it. */
  readonly key?: string;
  /** Several keys, instead of `key`. */
  readonly keys?: readonly string[];
  /** Lists the events and makes the checks, and changes nothing. */
  readonly dryRun?: boolean;
  /**
   * Called with the report of a dry run, before anything changes. Throw to cancel. It is not called if all keys are
   * unknown.
   */
  readonly review?: (plan: EraseReport) => void | Promise<void>;
}

const schema = z
  .strictObject({
    key: z.string().optional(),
    keys: z.array(z.string()).min(1, 'must not be empty').optional(),
    dryRun: z.boolean().default(false),
    review: z
      .custom<KeyErasure['review']>((value) => typeof value === 'function', 'must be a function')
      .optional(),
  })
  .refine(({ key, keys }) => (key === undefined) !== (keys === undefined), 'must have either key or keys');

/** The result of the steps that delete. */
interface Removal {
  readonly parts: readonly Part[];
  /** The ids whose rows remain. */
  readonly left: ReadonlySet<string>;
}

/** See `Pipeline.erase`. */
export async function erase(
  options: KeyErasure,
  request: EraseRequest & { readonly checkIdentity: (dryRun: boolean) => Promise<void> },
): Promise<EraseReport> {
  const { key, keys, dryRun, review } = validated(
    schema,
    options,
    'erase',
    'PIPELINE_CONTROL',
    'Correct the options of the erasure.',
  );
  const wanted = new Set(key === undefined ? keys : [key]);
  requireErasable(request.config);
  await request.checkIdentity(dryRun);
  let cancellation: unknown;
  const reviewing =
    review &&
    (async (plan: EraseReport): Promise<void> => {
      try {
        await review(plan);
      } catch (error) {
        cancellation = error;
        throw error;
      }
    });
  try {
    return await eraseKeys(request, wanted, dryRun, reviewing);
  } catch (error) {
    if (error === cancellation || error instanceof StrandlineError || request.signal.aborted) throw error;
    // The connections stay open while the operator reads the plan, so a restart or failover can have ended them.
    const problem = `The erasure was interrupted (${readThrown(error).message}), and may have done only a part of its plan.`;
    throw refusal(problem, 'Repeat the erasure, which continues where it has stopped.', error);
  }
}

async function eraseKeys(
  request: EraseRequest,
  wanted: ReadonlySet<string>,
  dryRun: boolean,
  review: KeyErasure['review'],
): Promise<EraseReport> {
  await using context = await openErasure(request);
  const listing = await listEvents(context, await whenRecorded(context, wanted), wanted);
  if (listing.keys.size === 0) return planOf(listing, wanted, []);
  const shown = await check(context, listing);
  const plan = planOf(listing, wanted, shown);
  if (dryRun) return plan;
  if (review !== undefined) {
    await review(plan);
    await requireUnchanged(
      context,
      listing,
      shown,
      await findParts(context, listing, await findReaders(context)),
    );
  }
  // `whileDeleting` makes new replays wait, and keeps them waiting for a while if its callback throws. After a refusal
  // no deletion is running, so the refusal is returned instead, and thrown below.
  const outcome = await whileDeleting(
    context.store,
    shown.map(({ reader }) => reader.pipeline),
    async () => {
      try {
        await refuseDuringReplay(context, shown);
        await saveKeys(context, listing, shown);
        await mark(context, listing, shown);
        return await remove(context, listing, await check(context, listing));
      } catch (error) {
        if (error instanceof StrandlineError && error.code === 'PIPELINE_ERASE') return error;
        throw error;
      }
    },
  );
  if (outcome instanceof Error) throw outcome;
  return await finish(context, listing, planOf(listing, wanted, outcome.parts), { ...outcome, shown });
}

async function check(context: EraseContext, listing: Listing): Promise<readonly Part[]> {
  const parts = await findParts(context, listing, await whenSettled(context, listing.ids));
  await refuseDuringReplay(context, parts);
  for (const { reader, retriedKey } of parts) if (retriedKey !== null) throw beingRetried(reader, retriedKey);
  return parts;
}

async function mark(context: EraseContext, listing: Listing, parts: readonly Part[]): Promise<void> {
  await erasuresOf(context, parts).share(sharedErasureMarksOf(listing), listing.erasure.committedBy);
  for (const { reader, marks } of parts) await addMarks(context.store, reader.pipeline, marks);
}

async function remove(context: EraseContext, listing: Listing, parts: readonly Part[]): Promise<Removal> {
  const { store, letters, outbox } = context;
  // The second check may have found further records or a new pipeline, or have waited out a failover that lost the marks.
  await mark(context, listing, parts);
  for (const { reader, entries, letters: ids, keys } of parts) {
    await store.removeContent(reader.pipeline, entries);
    if (ids.length > 0 && (await letters.erase(reader.pipeline, ids)) === 'released')
      throw beingRetried(reader, keys.size === 1 ? [...keys.keys()][0] : undefined);
  }
  const rows = [...listing.rows.keys()];
  await listing.erasure.remove(rows).catch((error: unknown) => {
    const problem = `The events are recorded as erased, but the server did not delete their rows (${readThrown(error).message}).`;
    throw refusal(problem, 'Remove that cause, and repeat the erasure.', error);
  });
  const existing = new Set(await existingAmong(outbox, [...listing.ids]));
  const gone = [...listing.ids].filter((id) => !existing.has(id));
  await erasuresOf(context, parts).rowsAreGone(gone);
  for (const { reader } of gone.length === 0 ? [] : parts) {
    await markRowsGone(store, reader.pipeline, gone.map(reader.idOf));
    await new PagedList(context.lists, reader.pipeline, HORIZON).remove();
  }
  const left = new Set(rows.filter((id) => existing.has(id)));
  for (const part of parts) await removeFromHistory(context, part, left);
  // The story of another event may quote a key in its error, long after its dead letter is gone.
  const keys = new StoredKeys(listing.keys.keys(), []);
  for (const { reader } of parts) await store.removeQuotes?.(reader.pipeline, (text) => keys.isIn(text));
  for (const reader of listing.readers.filter(({ hasSameKeys }) => hasSameKeys))
    await removeFromLists(context, reader, listing.keys);
  return { parts, left };
}

/** The steps that need no announced deletion, for which a rebuild would wait. */
async function finish(
  context: EraseContext,
  listing: Listing,
  plan: EraseReport,
  { parts, shown, left }: Removal & { readonly shown: readonly Part[] },
): Promise<EraseReport> {
  const { erasure } = listing;
  const { copies, lacksRows } = copiesOf(listing);
  const remainingCopies = await erasure.removeCopies(copies, lacksRows);
  const remains: Remainder[] = remainingCopies.map(({ problem, remedy }) => remainder(null, problem, remedy));
  if (left.size > 0)
    remains.unshift(
      remainder(
        null,
        `The outbox still has rows that this user could not delete: ${String(left.size)}. Their history entries keep the key until then.`,
        'Run the statements as a privileged user. They leave a row that has changed since.',
      ),
    );
  const rebuilds = new Map<string, EraseReport['pipelines'][number]['rebuild']>();
  const after: Part[] = [];
  // Only the keys that were shown are rebuilt.
  for (const part of shown) {
    const { projection, reader, stale: keys } = part;
    remains.push(...withUnknownKeys(part));
    const named = projection === null ? part : { ...part, unknown: new Set<string>() };
    if (projection === null || keys.length === 0) {
      after.push(named);
      continue;
    }
    const result = await rebuild(context, part, projection);
    const rebuilt = new Set(result.rebuilt);
    remains.push(...result.remains);
    rebuilds.set(reader.pipeline, { keys, state: result.remains.length === 0 ? 'completed' : 'unfinished' });
    after.push({ ...named, stale: keys.filter((one) => !rebuilt.has(one)) });
  }
  for (const part of parts) {
    const planned = new Set(rebuilds.get(part.reader.pipeline)?.keys);
    if (dueKeys(part).some((one) => !planned.has(one)))
      remains.push(
        remainder(
          part.reader.pipeline,
          'It has keys to rebuild that were not in the plan.',
          'Rebuild the keys that the report lists for it.',
        ),
      );
  }
  remains.push(...(await findRemains(context, listing, parts, left)));
  if (shown.some(({ projection }) => projection !== null)) await saveKeys(context, listing, after);
  return {
    ...plan,
    pipelines: plan.pipelines.map((one) => ({ ...one, rebuild: rebuilds.get(one.name) ?? null })),
    remainingRows: left.size,
    statements: [
      ...erasure.statements([...left]),
      ...remainingCopies.flatMap(({ statements }) => statements),
    ],
    remains,
  };
}

async function existingAmong(outbox: EraseContext['outbox'], ids: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (let from = 0; from < ids.length; from += ROWS_PER_QUERY)
    found.push(...(await outbox.existing(ids.slice(from, from + ROWS_PER_QUERY))));
  return found;
}

function erasuresOf({ config }: EraseContext, parts: readonly Part[]): Erasures {
  return new Erasures(config, parts.at(-1)?.reader.offset.identity ?? {});
}
