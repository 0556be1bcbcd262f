import { createHash } from 'node:crypto';
import { StrandlineError, type IdListStore, type OffsetSeed, type SourceDatabase } from '@strandline/core';
import { Ledger, PagedList } from './ledger.js';
import { AWAITED, BASELINE, BEFORE_ORIGIN, LINE, LINE_DRAFT, SET_UP, type StartingLine } from './records.js';

/*
 * A set-up draws a starting line: the first start delivers every row of the outbox that the line does not list, and
 * then the log. The line is a list of ids, and not just the highest id, because a transaction can take the id 7 before
 * the set-up and commit after it, when row 8 is already there.
 *
 * The line of an empty outbox is stored in the record `SET_UP`, which also confirms that the environment is new.
 * Any other line is stored in `LINE`, because the rows of its outbox may be the undelivered events of a database that
 * has moved.
 */

/**
 * Records are stored by pipeline name, and cannot be searched across pipelines. So the pipelines that have a line are
 * listed under this name, which no pipeline can have.
 */
const DIRECTORY = '/set up';

export type Database = Pick<SourceDatabase, 'kind' | 'settings'>;

export function lineIn(ledger: Ledger): StartingLine | null {
  const note = ledger.get(SET_UP);
  return note?.wasEmpty === true ? note : ledger.get(LINE);
}

/** Whether a first start has recorded its baseline and its offset, and no session has run yet. No event precedes the history then. */
export function awaitsFirstSession(ledger: Ledger): boolean {
  return lineIn(ledger)?.offset !== undefined;
}

/** Changes the line that `lineIn` has found. */
export async function amendLine(
  ledger: Ledger,
  change: Pick<StartingLine, 'found'> | { readonly offset: OffsetSeed },
): Promise<void> {
  const [note, line] = [ledger.get(SET_UP), ledger.get(LINE)];
  if (note?.wasEmpty === true) await ledger.set(SET_UP, { ...note, ...change });
  else if (line !== null) await ledger.set(LINE, { ...line, ...change });
}

/**
 * The tables of the config that the set-up has not seen. The line does not hold for them, because they may have had
 * years of rows at that time. `outbox` and `public.outbox` are one table, as are `outbox` and `shop.outbox` in the
 * MySQL database `shop`.
 */
export function unseenTables(note: Pick<StartingLine, 'tables'>, source: Database): string[] {
  const { tables, database } = source.settings();
  const schema = source.kind === 'postgres' ? 'public' : (database ?? '');
  const qualified = (table: string): string => (table.includes('.') ? table : `${schema}.${table}`);
  const seen = new Set(note.tables.map(qualified));
  return tables.filter((table) => !seen.has(qualified(table)));
}

/** Removes `LINE`, and the ids of every attempt to draw it, unless they have become the baseline. */
export async function removeExistingRows(ledger: Ledger): Promise<void> {
  if (ledger.has(LINE)) await ledger.list(LINE).remove();
  for (const id of ledger.ids(LINE_DRAFT)) {
    if (!ledger.has(BASELINE, id)) await ledger.list(BASELINE, id).remove();
    await ledger.list(LINE_DRAFT, id).remove();
  }
}

/** Removes all that a set-up has recorded. */
export async function removeSetup(lists: IdListStore, ledger: Ledger, pipeline: string): Promise<void> {
  if (lineIn(ledger) !== null) await stopAwaiting(lists, pipeline);
  await removeExistingRows(ledger);
  if (ledger.has(SET_UP)) await ledger.list(SET_UP).remove();
  if (ledger.has(BEFORE_ORIGIN)) await ledger.list(BEFORE_ORIGIN).remove();
}

export interface AwaitedPipeline {
  readonly pipeline: string;
  /** `KeyMapping.description`, which names its tables. */
  readonly mapping: string | null;
}

/** Makes pruning wait while the pipeline has a line. */
export function awaitFirstStart(lists: IdListStore, awaited: AwaitedPipeline): Promise<void> {
  return entryOf(lists, awaited.pipeline).writeNote(awaited);
}

export async function stopAwaiting(lists: IdListStore, pipeline: string): Promise<void> {
  const entries = (await readIfPresent(lists, DIRECTORY)).each(AWAITED);
  if (entries.some(([, entry]) => entry.pipeline === pipeline)) await entryOf(lists, pipeline).remove();
}

/** The pipelines whose first start needs the rows since their set-up. An entry that has outlasted its line does not count. */
export async function awaitedPipelines(lists: IdListStore): Promise<AwaitedPipeline[]> {
  const awaited: AwaitedPipeline[] = [];
  for (const [, entry] of (await readIfPresent(lists, DIRECTORY)).each(AWAITED))
    if (lineIn(await Ledger.read(lists, entry.pipeline)) !== null) awaited.push(entry);
  return awaited;
}

/** A database that was never set up has no table of lists, and a reader must not create it. */
export function readIfPresent(lists: IdListStore, pipeline: string): Promise<Ledger> {
  return Ledger.read(lists, pipeline).catch((error: unknown) => {
    if (!(error instanceof StrandlineError) || error.transient) throw error;
    return Ledger.read(undefined, pipeline);
  });
}

/** The entry's id is a hash, because a pipeline's name can be too long for the name of a list. */
function entryOf(lists: IdListStore, pipeline: string): PagedList<AwaitedPipeline, never> {
  return new PagedList(
    lists,
    DIRECTORY,
    AWAITED,
    createHash('sha256').update(pipeline).digest('hex').slice(0, 32),
  );
}
