import type { Boundaries, IdListStore, LogReaderRequest, OutboxReader, Source } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { errorFields } from '@strandline/delivery';
import { PagedList } from '../ledger/ledger.js';
import { BOUNDARIES } from '../ledger/records.js';

/*
 * A counter orders only the rows that were inserted after it was added. The migration numbers the others too: MySQL by their primary
 * key, and Postgres as they are stored. Neither the rows nor the catalog need show where that ended. But whatever tool has added the
 * column, a row that is inserted after we have seen it gets a higher value than any that we saw. So the highest value at the first
 * sight is recorded as the counter's boundary. A table without a counter is recorded too, because an id or a primary key that becomes one
 * looks as if it had always been.
 */

type Request = Omit<LogReaderRequest, 'from'>;

/** Milliseconds between an owner's looks: while a table has no counter, and otherwise, for tables that are created later. */
const LOOKS = { waiting: 60_000, usual: 3_600_000 };

export async function recordedBoundaries(
  lists: IdListStore | undefined,
  pipeline: string,
): Promise<Boundaries> {
  const items = await new PagedList(lists, pipeline, BOUNDARIES).items(1);
  return new Map(
    items.map(([table, counter, upTo]) => [table, counter === '' ? null : { counter, upTo: BigInt(upTo) }]),
  );
}

/** Makes the reader sort by the boundaries, and returns them. */
export async function applyBoundaries(
  outbox: OutboxReader,
  lists: IdListStore | undefined,
  pipeline: string,
): Promise<Boundaries> {
  return (await outbox.boundaries?.(await recordedBoundaries(lists, pipeline))) ?? new Map();
}

/** Never rejects. Without a record, more rows count as older than a counter, and none is put in a wrong order. */
export async function watchBoundaries(source: Source, lists: IdListStore, request: Request): Promise<void> {
  const { signal, log } = request;
  while (!signal.aborted) {
    const isCounted = await recordBoundaries(source, lists, request).catch((error: unknown) => {
      if (!signal.aborted)
        log.debug({ err: errorFields(error) }, 'cannot look for a new counter of the outbox');
      return false;
    });
    await pause(isCounted ? LOOKS.usual : LOOKS.waiting, signal);
  }
}

/** Returns whether every table has a counter. */
export async function recordBoundaries(
  source: Source,
  lists: IdListStore,
  request: Request,
): Promise<boolean> {
  const itemsOf = (boundaries: Boundaries): (readonly [string, string, string])[] =>
    [...boundaries].map(([table, one]) => [table, one?.counter ?? '', String(one?.upTo ?? 0n)] as const);
  const recorded = await recordedBoundaries(lists, request.pipeline);
  const outbox = await source.outbox?.(request);
  try {
    const found = (await outbox?.boundaries?.(recorded)) ?? recorded;
    if (itemsOf(found).join() !== itemsOf(recorded).join())
      await new PagedList(lists, request.pipeline, BOUNDARIES).replacePage(0, itemsOf(found));
    return ![...found.values()].includes(null);
  } finally {
    await outbox?.close();
  }
}
