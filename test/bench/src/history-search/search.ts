import { Random } from '@strandline/test-kit';
import type { Pipeline } from 'strandline';
import type { HistoryStore } from 'strandline/adapter';
import { readerOf, written, type Stage } from '../benchmarks/stage.js';
import { connectAdmin } from '../databases/admin-session.js';
import { LIMITS } from '../goals.js';
import { FaultError } from '../readers/check.js';
import { EVENTS_PER_KEY } from '../real-work/lane.js';
import type { Figure } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { median } from '../report/statistics.js';
import { defineRecorder } from './define.js';
import { SyntheticLog, type IdType } from './synthetic-log.js';
import { timed } from './timed.js';
import { HISTORY, withHistory } from './with-history.js';

/** Of `--rows`. */
const SHARE = 50;
/** About what a pipeline records with each offset while it works off a backlog. */
const ENTRIES_A_WRITE = 2_500;
/** Autovacuum is off, and could not keep pace with this fill. With stock settings it runs whenever a table has grown by a fifth. */
const VACUUM_GROWTH = 1.2;
/** Searches of each kind in a round. */
const SEARCHES = 11;

/** The size of a large history, and the time to find a key or an event in it. */
export async function searchFigures(stage: Stage, type: IdType): Promise<Figure[]> {
  const name = `search_${type.toLowerCase()}`;
  const events = EVENTS_PER_KEY * Math.round((stage.rows * SHARE) / EVENTS_PER_KEY);
  const log = new SyntheticLog(stage.database.name, type, events);
  await using backlog = await written(stage, { name, rows: 0, keys: 1, perTransaction: 1, payload: 'json' });
  await using admin = await connectAdmin(backlog.url);
  const settings = await backlog.withReader(async (reader) => {
    // A start creates the tables that the searches read beside the history. The slot then goes, or it would retain the fill's WAL.
    const own = readerOf(stage, backlog, reader);
    await using owner = defineRecorder(stage, own);
    await owner.start();
    return own;
  });
  stage.progress(`${name}: recording ${grouped(events)} events`);
  const vacuum = async (): Promise<void> => {
    if (stage.database.name === 'postgres') await admin.query('vacuum analyze');
  };
  await withHistory(backlog.pipelineUrl, (history) => fill(history, settings.reader, log, vacuum));
  await vacuum();
  const bytes = await admin.historyBytes();

  await using pipeline = defineRecorder(stage, settings);
  const random = new Random(2);
  const oldEvent = (): EventName => log.nameOf(random.between(0, Math.floor(events / 10)));
  // The first searches open the connections.
  await search(pipeline, oldEvent, 1);
  const rounds: Times[] = [];
  for (let round = 0; round < stage.rounds; round += 1)
    rounds.push(await search(pipeline, oldEvent, SEARCHES));
  const goal = LIMITS.historySearch;
  return [
    {
      name: `${type} id and key, ${grouped(events)} recorded: stored for each event`,
      unit: 'bytes',
      rounds: [bytes / events],
    },
    { name: '  `history.ofKey`', unit: 'ms', rounds: rounds.map(({ ofKey }) => median(ofKey)), goal },
    {
      name: '  `waitFor` on an old event',
      unit: 'ms',
      rounds: rounds.map(({ waitFor }) => median(waitFor)),
      goal,
    },
  ];
}

/** Records the whole log in a new span, as the pipeline's next owner. */
async function fill(
  history: HistoryStore,
  pipeline: string,
  log: SyntheticLog,
  vacuum: () => Promise<void>,
): Promise<void> {
  const fence = { pipeline, epoch: ((await history.state(pipeline))?.epoch ?? 0) + 1 };
  const state = await history.claim(fence, HISTORY);
  if (state === 'fenced') throw new FaultError(`${pipeline}: the history has another owner.`);
  const { id = 0, identity = {}, through: start = '' } = state.spans.at(-1) ?? {};
  let span = { id: id + 1, identity, after: start, through: start, since: null, obsolete: false };
  let entries = log.take(ENTRIES_A_WRITE);
  let [writes, vacuumed] = [0, 0];
  for (let { revision } = state; entries.length > 0; revision += 1) {
    const append = { span: span.id, after: span.through, entries };
    span = { ...span, through: entries.at(-1)?.position ?? span.through };
    const result = await history.write(fence, { revision, spans: [span], append, pending: [], settled: [] });
    if (result !== 'stored') throw new FaultError(`${pipeline}: a write of the history was ${result}.`);
    if ((writes += 1) > vacuumed * VACUUM_GROWTH) {
      await vacuum();
      vacuumed = writes;
    }
    entries = log.take(ENTRIES_A_WRITE);
  }
}

type EventName = ReturnType<SyntheticLog['nameOf']>;
type Times = Record<'ofKey' | 'waitFor', number[]>;

/**
 * Each search is for another event, so that none finds its pages warm. The two kinds take turns, because a `waitFor` that
 * directly follows another one would sit out the pause between two polls.
 */
async function search(pipeline: Pipeline, nextEvent: () => EventName, count: number): Promise<Times> {
  const times: Times = { ofKey: [], waitFor: [] };
  while (times.ofKey.length < count) {
    const [listed, awaited] = [nextEvent(), nextEvent()];
    const isListed = async (): Promise<boolean> => {
      const { events = [] } = (await pipeline.history?.ofKey(listed.key)) ?? {};
      return events.length === EVENTS_PER_KEY && events.some(({ id }) => id === listed.id);
    };
    const isDelivered = async (): Promise<boolean> =>
      (await pipeline.waitFor({ ...awaited, timeout: 0 })).state === 'delivered';
    times.ofKey.push(await timed('history.ofKey', isListed));
    times.waitFor.push(await timed('waitFor', isDelivered));
  }
  return times;
}
