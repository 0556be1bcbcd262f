import { writeTenantRows } from '../databases/tenant-rows.js';
import { goalOf } from '../goals.js';
import { startJob } from '../processes/start-job.js';
import { check } from '../readers/check.js';
import type { Reading } from '../readers/reading.js';
import type { Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { speed } from '../workloads/figures.js';
import { readerOf, written, type Stage } from './stage.js';

const TENANTS = 500;

/** The drain rate of 500 tables on one slot or binlog connection, against the same rows in one table. */
export async function tables(stage: Stage): Promise<Findings> {
  const one: Reading[] = [];
  const many: Reading[] = [];
  // A log holds one backlog at a time, so each round writes both anew, and begins with the other one.
  for (let round = 0; round < stage.rounds; round += 1) {
    for (const tenants of round % 2 === 0 ? [0, TENANTS] : [TENANTS, 0])
      (tenants === 0 ? one : many).push(
        await drain(stage, `tables_${String(tenants)}_${String(round + 1)}`, tenants),
      );
  }
  const goal = goalOf('manyTables', stage.database.name);
  return {
    benchmark: 'tables',
    about: `${stage.database.label}, ${grouped(stage.rows)} rows, 10 a transaction, each transaction in the next table, 200 B, 5,000 keys, an async handler that does nothing; offsets: ${stage.offsets.kind}`,
    figures: [
      { name: '1 table', unit: 'rows/s', rounds: one.map(speed) },
      { name: `${String(TENANTS)} tables, by a pattern`, unit: 'rows/s', rounds: many.map(speed) },
      { name: '  of 1 table', unit: 'ratio', rounds: ratios(many.map(speed), one.map(speed)), goal },
      {
        name: '  processor time, of 1 table',
        unit: 'ratio',
        rounds: ratios(
          many.map(({ cpu }) => cpu),
          one.map(({ cpu }) => cpu),
        ),
      },
    ],
  };
}

async function drain(stage: Stage, name: string, tenants: number): Promise<Reading> {
  const { database, rows, offsets } = stage;
  await using backlog = await written(stage, {
    name,
    rows: 0,
    perTransaction: 10,
    payload: 'text',
    keys: 5_000,
  });
  const expected = await writeTenantRows(database.name, backlog, rows, tenants);
  const settings = {
    rows,
    offsets,
    hasTenants: tenants > 0,
    handler: 'async',
    visibility: 'committed',
  } as const;
  const reading = await backlog.withReader(
    (reader) => startJob('strandline', { ...readerOf(stage, backlog, reader), ...settings }).result,
  );
  check(name, reading, expected);
  return reading;
}
