import { definePipeline, memoryOffsets, type OutboxEvent } from 'strandline';
import type { Backlog } from '../databases/bench-database.js';
import { DRIVERS } from '../databases/drivers.js';
import { HistoryTables } from '../databases/history-tables.js';
import { ordinalOf } from '../databases/payload.js';
import { startDatabase } from '../databases/start.js';
import { goalOf } from '../goals.js';
import { check } from '../readers/check.js';
import { lettersAt, QUIET } from '../readers/pipeline-parts.js';
import { ReadingRecord } from '../readers/reading-record.js';
import { now } from '../readers/reading.js';
import type { Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { drain } from './history.js';
import { readerOf, written, type Stage } from './stage.js';

/** Events of the key that is replayed. */
const EVENTS = 100;
const SEGMENT = 4_096;
/** Entries of the smaller history, in multiples of `--rows`. The larger one has ten times as many. */
const SMALL = 5;

/** How the time to replay one key grows with the history, on a Postgres of its own. */
export async function historyKey(shared: Stage): Promise<Findings> {
  await using database = await startDatabase('postgres', 'durable');
  const stage = { ...shared, database };
  const options = { rows: EVENTS, perTransaction: 1, keys: 1, payload: 'text' } as const;
  await using small = await written(stage, { ...options, name: 'history_small' });
  await using large = await written(stage, { ...options, name: 'history_large' });
  const sizes = [SMALL * stage.rows, 10 * SMALL * stage.rows] as const;
  const replays = [await padded(stage, small, sizes[0]), await padded(stage, large, sizes[1])] as const;
  const times: [number[], number[]] = [[], []];
  // The first round loads the code.
  for (let round = 0; round <= stage.rounds; round += 1) {
    for (const index of round % 2 === 0 ? ([0, 1] as const) : ([1, 0] as const)) {
      const took = await replays[index]();
      if (round > 0) times[index].push(took);
    }
  }
  return {
    benchmark: 'history-key',
    about: `${database.label} with fsync on, a key of ${String(EVENTS)} events that are spread evenly over a generated history`,
    figures: [
      { name: `among ${grouped(sizes[0])} events`, unit: 'ms', rounds: times[0] },
      { name: `among ${grouped(sizes[1])} events`, unit: 'ms', rounds: times[1] },
      {
        name: '  larger, of smaller',
        unit: 'ratio',
        rounds: ratios(times[1], times[0]),
        goal: goalOf('historyKey', stage.database.name),
      },
    ],
  };
}

/** Records the backlog, pads its history with entries of other keys, and returns a function that times a replay. */
async function padded(stage: Stage, backlog: Backlog, entries: number): Promise<() => Promise<number>> {
  const { reader } = await drain(stage, backlog, { history: true });
  stage.progress(`history-key: generating ${grouped(entries)} entries`);
  await using tables = await HistoryTables.connect(backlog.url);
  const [span] = await tables.query('select through_position from strandline_history_spans');
  await tables.query(padding(Math.ceil(entries / SEGMENT)));
  const settings = readerOf(stage, backlog, reader);
  return async () => {
    const record = new ReadingRecord(settings);
    await using pipeline = definePipeline({
      name: reader,
      source: DRIVERS.postgres.source(settings, 'committed'),
      offsets: memoryOffsets(),
      deadLetters: lettersAt(backlog.url),
      history: {},
      log: QUIET,
      handle: () => undefined,
    });
    const handler = (event: OutboxEvent): void => {
      record.see(Number(event.key), ordinalOf(event.payloadText ?? ''));
    };
    const to = { position: String(span?.['through_position']) };
    const startedAt = now();
    await (
      await pipeline.replay({ from: 'earliest', to, key: '0', handler })
    ).finished;
    const took = now() - startedAt;
    check('history-key', record.reading(), backlog.rowsPerKey);
    return took;
  };
}

/** The table is unlogged and its indexes are built afterwards, which only saves time here: nothing else writes to it. */
function padding(segments: number): string {
  const columns =
    'pipeline, span, entries, content_bytes, opened_at, written_at, base_time, base, after_position, last_position, latest_commit';
  return `
    alter table strandline_history set unlogged;
    alter table strandline_history drop constraint strandline_history_pkey;
    drop index strandline_history_key, strandline_history_id;
    insert into strandline_history_segments (${columns})
      select ${columns} from strandline_history_segments, generate_series(2, ${String(segments)});
    update strandline_history set segment = 1 + ordinal * ${String(segments)} / ${String(EVENTS)};
    insert into strandline_history (segment, ordinal, key_hash, id_hash, data)
      select n / ${String(SEGMENT)} + 1, n % ${String(SEGMENT)} + ${String(EVENTS)}, hashint4(n / 10), hashint4(n),
        (select data from strandline_history limit 1)
      from (select generate_series(0, ${String(segments * SEGMENT - 1)}) as n) numbers;
    set maintenance_work_mem = '512MB';
    alter table strandline_history add primary key (segment, ordinal);
    create index strandline_history_key on strandline_history (key_hash, segment);
    create index strandline_history_id on strandline_history (id_hash);
    analyze strandline_history, strandline_history_segments`;
}
