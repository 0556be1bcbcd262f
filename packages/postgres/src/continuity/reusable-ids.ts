import type { SourceIdentity } from '@strandline/core';
import { HighestIds } from '@strandline/source-kit';
import type pg from 'pg';
import { advanceSequenceStatement, hasIntegerId } from '../catalog/id-sequence.js';
import type { MappedTable } from '../catalog/table.js';
import { findAllTables } from '../catalog/outboxes.js';
import type { PostgresConfig } from '../config/config.js';
import { isTransient } from '../connection/connect-errors.js';

/** The sentences about ids that new rows can take after commits were lost. None unless ids are integers. */
export async function describeReusableIds(
  sql: pg.Client,
  config: PostgresConfig,
  saved: SourceIdentity,
): Promise<readonly string[]> {
  const tables = await integerTables(sql, config);
  if (tables.length === 0) return [];
  const highest = new HighestIds(saved);
  const ranges: string[] = [];
  const statements: string[] = [];
  for (const { table: name, id } of highest.tables) {
    const table = tables.find((one) => one.table.name === name);
    if (table === undefined) continue;
    ranges.push(`up to ${String(id)} in ${name}`);
    const statement = await advanceSequenceStatement(sql, table, id);
    if (statement !== null) statements.push(statement);
  }
  const named = ranges.length === 0 ? '' : ` (${ranges.join(', ')})`;
  const sentences = [
    `New rows can reuse the ids of lost events${named}, and a receiver that deduplicates would drop them.`,
  ];
  if (statements.length > 0)
    sentences.push(`Before the application writes again, run as the table's owner: ${statements.join(' ')}`);
  const mayOmitTables = ranges.length === 0 || (highest.isFull && tables.length > ranges.length);
  if (mayOmitTables || statements.length < ranges.length) {
    const which = statements.length === 0 ? 'the' : 'any other';
    sentences.push(
      `Advance ${which} sequence or counter that assigns outbox ids past the highest id that was handled.`,
    );
  }
  return sentences;
}

/** The loss may have taken a table too, and that error must not replace the one about lost commits. */
async function integerTables(sql: pg.Client, config: PostgresConfig): Promise<readonly MappedTable[]> {
  try {
    return (await findAllTables(sql, config)).filter(hasIntegerId);
  } catch (error) {
    if (isTransient(error)) throw error;
    return [];
  }
}
