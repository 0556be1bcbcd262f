import type { TableStamp } from '@strandline/core';
import type { Database, TableFacts } from '@strandline/source-kit/setup';
import type { Configured } from '../init/configured.js';
import { deletionSign } from '../init/guess/on-gap.js';

/** Tables that are searched for signs of deletion. Those of tenants are alike, and each search takes several queries. */
const SAMPLED_TABLES = 3;

/** Sentences on what a first start cannot do for the rows since the set-up, because it reads them from the table and not from the log. */
export async function forecastOf(
  { name }: Configured,
  stamps: readonly TableStamp[],
  tables: readonly TableFacts[],
  server: Pick<Database, 'sample'>,
): Promise<string[]> {
  const sentences: string[] = [];
  let sign: string | null = null;
  for (const table of tables.slice(0, SAMPLED_TABLES)) sign ??= deletionSign(await server.sample(table));
  if (sign !== null)
    sentences.push(
      `The first start of ${name} reads the rows since the set-up from the table, but ${sign}. It cannot deliver a row that the application deletes before then. To miss none, start the pipeline before the application writes its events.`,
    );
  const tied = stamps.find(({ order, canTie }) => order.length === 0 || canTie);
  if (tied !== undefined)
    sentences.push(
      tied.order.length === 0
        ? `No column of ${tied.table} gives the order of its rows, so the first start of ${name} will stop if one key has two rows since the set-up. Add a counter, set outbox.snapshotOrder, or start the pipeline before the application writes events.`
        : `The rows until the first start of ${name} come in the order of ${tied.order.join(', ')}. If that leaves the order of two rows of one key open, the start will stop and ask.`,
    );
  if (stamps.length > 1)
    sentences.push(
      `The first start of ${name} will stop if one key has rows since the set-up in two tables, because their order is unknown.`,
    );
  return sentences;
}
