import { fail, pass, warn, type LogReaderRequest, type TableSize, type Verdict } from '@strandline/core';
import { REPAIR_ROWS, type PipelineConfig } from '@strandline/delivery';
import { horizonOutlook, listsOf, type HorizonOutlook } from '@strandline/recovery';

/** The slowest rate after a lost log in the benchmark's part `repair`, and a slow one for the server's scan of checked rows. */
const ROWS_PER_SECOND = 10_000;
const CHECKED_PER_SECOND = 2_000_000;
/** Seconds without delivery above which the check warns. */
const LONGEST_WAIT = 10;
const GUIDE = 'docs/guides/verify.md#cost';

/** How long delivery would wait for the comparison that follows a lost log or a change of server. */
export async function checkRepairCost(
  config: PipelineConfig,
  request: Pick<LogReaderRequest, 'signal' | 'log'>,
): Promise<Verdict | null> {
  if (listsOf(config) === undefined) return null;
  const outbox = await config.source.outbox({ ...request, pipeline: config.name });
  let tables: readonly TableSize[] | undefined;
  try {
    tables = await outbox?.sizes?.();
  } finally {
    await outbox?.close();
  }
  if (tables === undefined) return null;
  const rows = tables.reduce((sum, table) => sum + table.rows, 0);
  const outlook = await horizonOutlook(config, request);
  const { seconds, cost } = costOf(rows, outlook);
  if (outlook?.undelivered !== undefined)
    return fail(
      `the owner has found outbox rows that were never delivered (${String(outlook.undelivered)})`,
      REPAIR_ROWS,
    );
  if (outlook?.failure !== undefined)
    return warn(`the owner cannot check the rows beforehand: ${outlook.failure.problem}`, outlook.failure);
  for (const { table, slowLookUp } of tables)
    if (slowLookUp !== null)
      return warn(`${cost}; far longer for ${table}, because ${slowLookUp.problem}`, slowLookUp.remedy);
  const guaranteed =
    config.source.name === 'postgres'
      ? 'a slot that Postgres 17 or newer has synchronized itself'
      : "MySQL's GTIDs";
  const remedies = `keep the table small with prune unless a rebuild needs its rows, and spare a failover the comparison with ${guaranteed}`;
  if (outlook?.isExpected === true)
    return seconds <= LONGEST_WAIT
      ? pass(cost)
      : warn(cost, `Let the pipeline run. It checks the rows beforehand, while it delivers (${GUIDE}).`);
  return seconds <= LONGEST_WAIT
    ? pass(`${cost}; as it grows, ${remedies}`)
    : warn(cost, `To shorten the wait, ${remedies} (${GUIDE}).`);
}

function costOf(rows: number, outlook: HorizonOutlook | null): { seconds: number; cost: string } {
  const whole = Math.max(1, Math.ceil(rows / ROWS_PER_SECOND));
  const checked = outlook?.checked ?? null;
  if (checked === null) {
    const why = outlook === null ? '' : `; no rows are checked beforehand, because ${outlook.problem}`;
    const cost = `a repair reads the whole outbox, which takes about ${String(whole)} s at ${String(rows)} rows, and ${String(1_000_000 / ROWS_PER_SECOND)} s for each million${why}`;
    return { seconds: whole, cost };
  }
  const seconds = Math.max(
    1,
    Math.ceil(checked / CHECKED_PER_SECOND + Math.max(0, rows - checked) / ROWS_PER_SECOND),
  );
  const cost = `an automatic repair reads only recent rows, which takes about ${String(seconds)} s, because ${String(checked)} rows are checked beforehand; ${String(whole)} s if one of those was deleted or the table altered since`;
  return { seconds, cost };
}
