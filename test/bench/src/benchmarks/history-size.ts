import { definePipeline, type Pipeline } from 'strandline';
import { connectAdmin } from '../databases/admin-session.js';
import { DRIVERS } from '../databases/drivers.js';
import { keyNumbersOf } from '../databases/key-numbers.js';
import { ordinalOf } from '../databases/payload.js';
import { LIMITS } from '../goals.js';
import { check, FaultError } from '../readers/check.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import { ReadingRecord } from '../readers/reading-record.js';
import { EVENTS_PER_KEY } from '../real-work/lane.js';
import type { Figure } from '../report/figure.js';
import { loadDuring } from './load-during.js';
import { readerOf, written, type Stage } from './stage.js';

/** Of `--rows`. */
const SHARE = 0.25;

/** What the generated config stores and writes for each event of a backlog, with a handler that does nothing. It runs once. */
export async function historySize(stage: Stage): Promise<Figure[]> {
  return [...(await measure(stage, 'integer')), ...(await measure(stage, 'UUID'))];
}

async function measure(stage: Stage, type: 'integer' | 'UUID'): Promise<Figure[]> {
  const [name, hasUuids] = [`history_${type.toLowerCase()}`, type === 'UUID'];
  const rows = Math.round(stage.rows * SHARE);
  const keys = Math.ceil(rows / EVENTS_PER_KEY);
  await using backlog = await written(stage, {
    name,
    rows,
    keys,
    skew: 'own',
    perTransaction: 1,
    payload: 'json',
    hasUuids,
  });
  await using admin = await connectAdmin(backlog.url);
  const keyNumbers = await keyNumbersOf(admin, hasUuids);
  return await backlog.withReader(async (reader) => {
    const settings = { ...readerOf(stage, backlog, reader), hasUuids };
    const record = new ReadingRecord(settings);
    const define = (): Pipeline =>
      definePipeline({
        name: reader,
        source: DRIVERS[settings.database].source(settings),
        offsets: offsetsFor(stage.offsets),
        ...GENERATED,
        log: QUIET,
        handle({ key, payloadText }) {
          record.see(keyNumbers.get(key) ?? NaN, ordinalOf(payloadText ?? ''));
        },
      });
    await using pipeline = define();
    const ownConnections = await admin.connections();
    // The start creates the store's tables, which is not a cost of the events.
    await pipeline.start();
    const load = await loadDuring(admin, async () => {
      await Promise.race([record.allSeen, pipeline.finished]);
      await pipeline.stop();
    });
    check(name, record.reading(), backlog.rowsPerKey);
    let missing = 0;
    await using verifier = define();
    await verifier.verify({ onMissing: (found) => (missing += found.length) });
    if (missing > 0) throw new FaultError(`${name}: the history lacks ${String(missing)} events.`);
    return [
      {
        name: `${type} id and key: stored history for each event`,
        unit: 'bytes',
        rounds: [(await admin.historyBytes()) / rows],
      },
      {
        name: '  WAL or binlog for each event',
        unit: 'bytes',
        rounds: [load.logBytes / rows],
        goal: hasUuids ? undefined : LIMITS.integerHistoryLog,
      },
      {
        name: '  write transactions for 1,000 events',
        unit: 'ratio',
        rounds: [(1_000 * load.transactions) / rows],
      },
      { name: '  connections, at most', unit: 'count', rounds: [load.connections - ownConnections] },
    ];
  });
}
