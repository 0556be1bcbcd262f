import type { DeadLetterStore, IdListStore } from '@strandline/core';
import { Ledger } from '../ledger/ledger.js';
import { SET_UP, type SetupNote } from '../ledger/records.js';

/** Null unless a set-up has recorded these tables. Another table may have had years of rows at that time. */
export async function readSetup(
  lists: IdListStore,
  pipeline: string,
  tables: readonly string[],
): Promise<SetupNote | null> {
  await lists.prepare();
  const note = (await Ledger.read(lists, pipeline)).get(SET_UP);
  return note?.tables.join() === tables.join() ? note : null;
}

/**
 * Notes what a set-up has found, for the first start. A repeated set-up keeps the earlier finding that the outbox was empty.
 *
 * @returns whether the first start will deliver the rows of the table; null if the pipeline has run
 */
export async function recordSetup(
  store: DeadLetterStore,
  pipeline: string,
  found: SetupNote,
): Promise<boolean | null> {
  const lists = store.idLists?.();
  if (((await store.checkpoints?.load(pipeline)) ?? null) !== null) return null;
  if (lists === undefined) return false;
  if ((await readSetup(lists, pipeline, found.tables))?.wasEmpty === true) return true;
  if (found.wasEmpty || found.wasReset) await (await Ledger.read(lists, pipeline)).set(SET_UP, found);
  return found.wasEmpty;
}
