import { pass, warn, type Frontier, type LogReaderRequest, type Verdict } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { listsOf } from '../delivery/history/notes.js';
import { violationAmong } from '../recovery/repair/table-mark.js';

/** A round figure for a repair that reads everything, on one core. */
const ROWS_PER_SECOND = 25_000;

/** Whether a repair can leave out the rows below a table mark, and otherwise how long it would keep delivery waiting. */
export async function checkRepairCost(
  config: PipelineConfig,
  request: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<Verdict | null> {
  const { name: pipeline, source, deadLetters } = config;
  const lists = listsOf(config);
  if (lists === undefined) return null;
  const outbox = await source.outbox?.({ ...request, pipeline });
  let frontier: Frontier | undefined;
  try {
    frontier = await outbox?.frontier?.();
  } finally {
    await outbox?.close();
  }
  if (frontier === undefined) return null;
  const { tables, clock } = frontier;
  const scanned = tables.flatMap((table) => ('reason' in table ? table : []));
  const [first] = scanned;
  if (first !== undefined) {
    const rows = scanned.reduce((sum, table) => sum + table.rows, 0);
    const others = scanned.length > 1 ? ` and ${String(scanned.length - 1)} other tables` : '';
    const rate = `${String(1_000_000 / ROWS_PER_SECOND)} s for each million`;
    const cost = `about ${String(Math.ceil(rows / ROWS_PER_SECOND))} s at ${String(rows)} rows, and ${rate}`;
    return warn(
      `a repair reads all of ${first.table}${others}, which takes ${cost}: ${first.reason.problem}`,
      first.reason.remedy,
    );
  }
  const tops = tables.flatMap(({ table, ...found }) =>
    'top' in found && found.top ? { table, ...found.top } : [],
  );
  const future = tops.find(({ kind, value }) => kind === 'time' && value > clock + 1_000_000n);
  const hasRun = ((await deadLetters?.checkpoints?.load(pipeline)) ?? null) !== null;
  const wrong = future ?? (hasRun ? violationAmong(await lists.notes(pipeline), tops) : null);
  if (wrong === null) return pass('a repair reads only the newest rows');
  return warn(
    `a repair reads the whole outbox, at about ${String(1_000_000 / ROWS_PER_SECOND)} s for each million rows: row ${wrong.id} of ${wrong.table} has a value in ${wrong.column} that is ${future ? 'in the future' : 'older than its transaction'}`,
    `Let the server fill ${wrong.column} from its default, with times in UTC, or add an indexed auto-increment or identity column.`,
  );
}
