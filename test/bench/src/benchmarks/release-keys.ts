import { goalOf } from '../goals.js';
import { startJob } from '../processes/start-job.js';
import { check } from '../readers/check.js';
import type { ReleasingReading } from '../readers/releasing.js';
import type { Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { readerOf, written, type Stage } from './stage.js';

/** Keys, of the rows of a backlog: 100,000 by default. */
const SHARE = 0.5;

/** Many keys of one event are parked and then released, on default settings. Each round does both in one process. */
export async function releaseKeys(stage: Stage): Promise<Findings> {
  const { database, offsets } = stage;
  const keys = Math.round(stage.rows * SHARE);
  const name = 'release_keys';
  await using backlog = await written(stage, {
    name,
    rows: keys,
    perTransaction: 10,
    keys,
    skew: 'own',
    payload: 'text',
  });
  const readings: ReleasingReading[] = [];
  for (let round = 1; round <= stage.rounds; round += 1) {
    stage.progress(`${name}, round ${String(round)}: parking all keys, and releasing them`);
    const reading = await backlog.withReader(
      (reader) => startJob('releasing', { ...readerOf(stage, backlog, reader), offsets }).result,
    );
    check(name, reading, backlog.rowsPerKey);
    readings.push(reading);
  }
  const parked = readings.map(({ parking }) => (keys * 1_000) / parking);
  const released = readings.map(({ releasing }) => (keys * 1_000) / releasing);
  return {
    benchmark: 'release-keys',
    about: `${database.label}, ${grouped(keys)} keys of one event, parked beside the outbox; offsets: ${offsets.kind}`,
    figures: [
      { name: 'parked', unit: 'rows/s', rounds: parked },
      { name: 'released, handled, and live again', unit: 'rows/s', rounds: released },
      {
        name: '  of the rate of parking',
        unit: 'ratio',
        rounds: ratios(released, parked),
        goal: goalOf('releasedKeys', database.name),
      },
      {
        name: '  heap, most above that before the release',
        unit: 'MiB',
        rounds: readings.map(({ heapGrowth }) => heapGrowth),
        goal: goalOf('releasedKeysMemory', database.name),
      },
    ],
  };
}
