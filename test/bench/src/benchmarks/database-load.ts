import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, type Pipeline } from 'strandline';
import { connectAdmin } from '../databases/admin-session.js';
import { DRIVERS } from '../databases/drivers.js';
import { ordinalOf } from '../databases/payload.js';
import { LIMITS } from '../goals.js';
import { check } from '../readers/check.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import { ReadingRecord } from '../readers/reading-record.js';
import type { ReaderSettings } from '../readers/reading.js';
import type { Figure, Goal, Unit } from '../report/figure.js';
import { loadDuring } from './load-during.js';
import { readerOf, type Stage } from './stage.js';

/** Milliseconds between the application's commits. */
const INTERVAL = 100;
/** Events that are not counted. After them the pipeline is as far behind with its writes as at the end of the count. */
const WARM_UP = 50;
const COUNTED = 200;
const SLOW = { events: 40, interval: 500 };
const KEYS = 125;
/** Milliseconds for the last writes that events cause, and then for counting the idle ones. */
const SETTLE = 5_000;
const IDLE = 30_000;

/** What the generated config writes and holds in the source database, at 10 events a second and while idle. It runs once. */
export async function databaseLoad(stage: Stage): Promise<Figure[]> {
  const { database } = stage;
  const options = { name: 'database_load', rows: 0, perTransaction: 1, keys: KEYS, payload: 'json' } as const;
  await using backlog = await database.createBacklog(options);
  await using admin = await connectAdmin(backlog.url);
  await using application = await connectApplication(stage, backlog.url);
  const ownConnections = await admin.connections();
  await application.commit(WARM_UP, 0);
  const alone = await loadDuring(admin, () => application.commit(COUNTED, 0));
  const figure = (name: string, unit: Unit, value: number, goal?: Goal): Figure => ({
    name,
    unit,
    rounds: [value],
    goal,
  });
  return await backlog.withReader(async (reader) => {
    const settings = { ...readerOf(stage, backlog, reader), rows: 2 * (WARM_UP + COUNTED) + SLOW.events };
    const record = new ReadingRecord(settings);
    await using owner = pipelineFor(stage, settings, record);
    await owner.start();
    stage.progress('database_load: 10 events a second');
    await application.commit(WARM_UP, INTERVAL);
    const busy = await loadDuring(admin, () => application.commit(COUNTED, INTERVAL));
    const slow = await loadDuring(admin, () => application.commit(SLOW.events, SLOW.interval));
    stage.progress('database_load: idle');
    await Promise.race([record.allSeen, owner.finished]);
    await sleep(SETTLE);
    const idle = await loadDuring(admin, () => Promise.race([sleep(IDLE), owner.finished]));
    const idleConnections = await admin.connections();
    await using standby = pipelineFor(stage, settings, record);
    await standby.start();
    await sleep(SETTLE);
    check('database_load', record.reading(), await backlog.count());
    const aMinute = 60_000 / IDLE;
    return [
      figure(
        "at 10 events a second: write transactions, times the application's",
        'ratio',
        busy.transactions / alone.transactions,
        LIMITS.loadTransactions,
      ),
      figure(
        "  WAL or binlog, times the application's",
        'ratio',
        busy.logBytes / alone.logBytes,
        LIMITS.loadLog,
      ),
      figure(
        "  the pipeline's write transactions for each event",
        'ratio',
        (busy.transactions - alone.transactions) / COUNTED,
      ),
      figure("  the application's log for each event", 'bytes', alone.logBytes / COUNTED),
      figure("  the pipeline's log for each event", 'bytes', (busy.logBytes - alone.logBytes) / COUNTED),
      figure('  connections, at most', 'count', busy.connections - ownConnections),
      figure('at 2 events a second: connections, at most', 'count', slow.connections - ownConnections),
      figure('  between the checks of the address', 'count', slow.usualConnections - ownConnections),
      figure(
        'idle: write transactions a minute',
        'count',
        idle.transactions * aMinute,
        LIMITS.idleTransactions,
      ),
      figure('  WAL or binlog a minute', 'bytes', idle.logBytes * aMinute),
      figure('  connections, at most', 'count', idle.connections - ownConnections),
      figure('  further connections of a standby', 'count', (await admin.connections()) - idleConnections),
      figure('  replication slots or binlog dumps of both', 'count', await admin.logReaders()),
    ];
  });
}

interface Application extends AsyncDisposable {
  /** Commits events one at a time, with at least `interval` milliseconds for each. */
  commit(events: number, interval: number): Promise<void>;
}

async function connectApplication({ database }: Stage, url: string): Promise<Application> {
  const writer = await DRIVERS[database.name].connectWriter(url);
  let row = 0;
  return {
    async commit(events, interval) {
      for (const end = row + events; row < end; row += 1) {
        const next = sleep(interval);
        await writer.insert(row % KEYS, Math.floor(row / KEYS) + 1, 'json');
        await writer.commit();
        await next;
      }
    },
    [Symbol.asyncDispose]: () => writer.end(),
  };
}

function pipelineFor({ offsets }: Stage, settings: ReaderSettings, record: ReadingRecord): Pipeline {
  return definePipeline({
    name: settings.reader,
    source: DRIVERS[settings.database].source(settings),
    offsets: offsetsFor(offsets),
    ...GENERATED,
    log: QUIET,
    handle({ key, payloadText }) {
      record.see(Number(key), ordinalOf(payloadText ?? ''));
    },
  });
}
