import type { DeadLetterStore, IdListStore, SourceDatabase } from '@strandline/core';
import { PipelineError } from '@strandline/delivery';
import { Ledger } from '../ledger/ledger.js';
import { SET_UP, type SetupNote } from '../ledger/records.js';

type Database = Pick<SourceDatabase, 'kind' | 'settings'>;

export async function readSetup(lists: IdListStore, pipeline: string): Promise<SetupNote | null> {
  await lists.prepare();
  return (await Ledger.read(lists, pipeline)).get(SET_UP);
}

/**
 * The tables of the config that the set-up has not seen. Its finding does not hold for them, because they may have had years of rows at
 * that time. `outbox` and `public.outbox` are one table, as are `outbox` and `shop.outbox` in the MySQL database `shop`.
 */
export function unseenTables(note: SetupNote, source: Database): string[] {
  const { tables, database } = source.settings();
  const schema = source.kind === 'postgres' ? 'public' : (database ?? '');
  const qualified = (table: string): string => (table.includes('.') ? table : `${schema}.${table}`);
  const seen = new Set(note.tables.map(qualified));
  return tables.filter((table) => !seen.has(qualified(table)));
}

/** The set-up has promised that the first start skips no row, so a changed config must not make it do so unannounced. */
export function unseenTablesError(tables: readonly string[], { kind }: Database): PipelineError {
  return new PipelineError(
    'PIPELINE_CONFIG',
    `The config names ${tables.join(', ')}, but the set-up was made for other tables. A first start would skip the rows that were written since.`,
    `If the outbox has rows that must be delivered, give the source ${kind === 'postgres' ? 'start' : 'firstStart'}: 'snapshot' for this start. Then run \`strandline setup\` again.`,
  );
}

/**
 * Notes what a set-up has found, for the first start. A repeated set-up keeps the earlier finding that the outbox was empty.
 *
 * @returns whether the first start will deliver the rows of the table; null if the pipeline has run
 */
export async function recordSetup(
  store: DeadLetterStore,
  pipeline: string,
  source: Database,
  found: Pick<SetupNote, 'wasEmpty' | 'wasReset'>,
): Promise<boolean | null> {
  const lists = store.idLists?.();
  if (((await store.checkpoints?.load(pipeline)) ?? null) !== null) return null;
  if (lists === undefined) return false;
  const earlier = await readSetup(lists, pipeline);
  if (earlier?.wasEmpty === true && unseenTables(earlier, source).length === 0) return true;
  const ledger = await Ledger.read(lists, pipeline);
  if (found.wasEmpty || found.wasReset)
    await ledger.set(SET_UP, { tables: source.settings().tables, ...found });
  // The caller announces that rows will be skipped, which ends the earlier promise.
  else if (earlier?.wasEmpty === true) await ledger.list(SET_UP).remove();
  return found.wasEmpty;
}
